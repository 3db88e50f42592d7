// Derives the colour of a service from its name. Twelve hues in three shades keep most neighbours
// apart. Where two services that are seen together have the same colour, one of them gets another.

export const COLOR_COUNT = 12;
const SHADES = 3;
/** Different colours in all. */
export const SLOT_COUNT = COLOR_COUNT * SHADES;

/** FNV-1a over UTF-8, 32 bits, as in the terminal. */
export function hashName(name: string): number {
  let hash = 0x811c9dc5;
  for (const byte of new TextEncoder().encode(name)) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> 0;
}

const slots = new Map<string, number>();

export function serviceSlot(name: string): number {
  let slot = slots.get(name);
  if (slot === undefined) {
    const hash = hashName(name);
    slot = (hash % COLOR_COUNT) + COLOR_COUNT * (Math.floor(hash / COLOR_COUNT) % SHADES);
    slots.set(name, slot);
  }
  return slot;
}

export type SlotOf = (name: string) => number;

/**
 * Returns slots for services that are seen together. Each keeps its `usual` slot unless another one
 * has it too. They do not depend on the order of `names`.
 */
export function slotsAmong(names: readonly string[], usual: SlotOf = serviceSlot): SlotOf {
  const taken = new Set(names.map((name) => usual(name)));
  const takenHues = new Set([...taken].map((slot) => slot % COLOR_COUNT));
  const isHueTaken = (slot: number) => Number(takenHues.has(slot % COLOR_COUNT));
  const free = Array.from({ length: SLOT_COUNT }, (_, slot) => slot)
    .filter((slot) => !taken.has(slot))
    .sort((a, b) => isHueTaken(a) - isHueTaken(b));
  const moved = new Map<string, number | undefined>();
  for (const name of names.toSorted()) {
    // The first name of a slot keeps it.
    if (!taken.delete(usual(name))) moved.set(name, free.shift());
  }
  return (name) => moved.get(name) ?? usual(name);
}

/** Returns slots for all known services. Two of them share a hue only if no other hue is free. */
export function settledSlots(names: readonly string[]): SlotOf {
  const hueOf = (name: string) => serviceSlot(name) % COLOR_COUNT;
  const taken = new Set(names.map(hueOf));
  const free = Array.from({ length: COLOR_COUNT }, (_, hue) => hue).filter(
    (one) => !taken.has(one),
  );
  const moved = new Map<string, number | undefined>();
  for (const name of names.toSorted()) {
    // The first name of a hue keeps it.
    if (!taken.delete(hueOf(name))) moved.set(name, free.shift());
  }
  return slotsAmong(names, (name) => moved.get(name) ?? serviceSlot(name));
}

/** The CSS colour of a slot: the hue itself, nearer to the text, nearer to the page. */
export function slotColor(slot: number): string {
  const hue = `var(--svc-${slot % COLOR_COUNT})`;
  const shade = Math.floor(slot / COLOR_COUNT);
  if (shade === 0) return hue;
  return `color-mix(in oklab, ${hue} ${shade === 1 ? 66 : 72}%, var(${shade === 1 ? "--text" : "--surface"}))`;
}
