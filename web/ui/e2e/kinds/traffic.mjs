// The clock and the dice of a generator. One seed gives the same records, moved to the present.

const MINUTE_MS = 60_000;

/** The last hour has the trouble, and the hour before is its baseline. */
const MINUTES = 120;

export class Traffic {
  #state;
  #now = Date.now();

  constructor(seed) {
    this.#state = seed;
  }

  /** From 0 to below 1, by xorshift. */
  random() {
    this.#state ^= this.#state << 13;
    this.#state ^= this.#state >>> 17;
    this.#state ^= this.#state << 5;
    return (this.#state >>> 0) / 2 ** 32;
  }

  chance(share) {
    return this.random() < share;
  }

  /** A whole number from `least` to `most`. */
  between(least, most) {
    return least + Math.floor(this.random() * (most - least + 1));
  }

  oneOf(choices) {
    return choices[this.between(0, choices.length - 1)];
  }

  hex(digits) {
    return Array.from({ length: digits }, () => this.between(0, 15).toString(16)).join("");
  }

  uuid() {
    return [8, 4, 4, 4, 12].map((digits) => this.hex(digits)).join("-");
  }

  /** Evenly spaced moments, oldest first: `time` in milliseconds, and `ago` in minutes. */
  moments(perHour) {
    const count = (perHour * MINUTES) / 60;
    return Array.from({ length: count }, (_, index) => {
      const ago = MINUTES * (1 - (index + 0.5) / count);
      return { index, ago, time: Math.round(this.#now - ago * MINUTE_MS) };
    });
  }
}
