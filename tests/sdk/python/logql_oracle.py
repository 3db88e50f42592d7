"""Compare generated pipelines of LogQL with Loki's own engine, which `logcli --stdin` runs.

Usage: logql_oracle.py LOGCLI URL COUNT SEED. Prints each difference, and at last their number.
"""

import json
import random
import subprocess
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor

Entry = tuple[str, tuple[tuple[str, str], ...]]

WORDS = ["ann", "Bob", "a.b", "x y", "", "GET", "é", 'q"t', "12", "007", "1.50", "true", "a=b"]
NUMBERS = ["0", "5", "12", "-3", "7.5", "1e3", "abc", ""]
DURATIONS = ["250ms", "1.5s", "2m", "1h1m", "3", "1d", "0"]
SIZES = ["512", "1.5kB", "2MiB", "1,024", "10 KB", "big"]
VALUES = {"user": WORDS, "verb": WORDS, "n": NUMBERS, "took": DURATIONS, "size": SIZES}
LABELS = [*VALUES, "source", "source_extracted", "made", "nowhere"]
# Loki reads some patterns with `.*` in a label filter as "contains", against its own manual.
REGEXES = ["ann|Bob", "[a-z]+", r"\d+", "(?i)bob", "a.b", r"\w{3}", ".+", ".*", "[^x]{1,2}"]
PARTS = ["ann", "bob", "Bob", "user", "=1", '"', "a.b", "5", " ", "é", "x y", "nowhere", ""]
PATTERNS = ["<_>ann<_>", "<_> <_>", "<_>user<_>n<_>", "user=<_>", "<_>}", "<_>"]
TEMPLATES = [
    "{{.user}}",
    "n={{.n}} user={{.verb}}",
    "{{ __line__ }}!",
    "{{.verb | upper | trim}}",
    '{{ .user | default "none" }}',
    '{{if eq .user "ann"}}yes{{else if .verb}}{{.verb}}{{else}}no{{end}}',
    '{{regexReplaceAll "([a-z])([a-z])" .user "${2}$1"}}',
    '{{printf "%s-%s" .user .took}} {{- " x" }}',
    '{{ replace "a" "A" .verb | trunc 2 }}',
    '{{if and (contains "n" .user) (ne .verb "GET")}}1{{end}}',
    '{{if and .n (eq .user "ann" "Bob")}}1{{end}}{{or (eq .n "5") .verb}}',
    "{{or .user .verb}}:{{and .n .took}}{{if or .size .nowhere}}!{{end}}",
    '{{alignLeft 3 .user}}|{{alignRight 2 .verb}}|{{printf "%-3s|%4v" .user .n}}',
    "{{div .n 2}} {{add .user 1}} {{subf .n 0.1}} {{mulf .n 1e4}} {{round .n 0}}",
    '{{divf (duration .took) .n}} {{bytes .size | printf "%.1f"}}',
    "{{substr 2 4 .took}}{{if mod 7 .n}}!{{end}}",
    '{{gt (float64 .n) 5.0}} {{le .user "b"}} {{or (eq (int .n) 5) (len .verb)}}',
    '{{printf "%03d|%8.2f%%|%-4.2s" (int .n) (float64 .n) .user}}',
]
PARSERS = {
    "json": ["json", "json", 'json user, verb, n, took, size, made="inner.list[1]"'],
    "logfmt": ["logfmt", "logfmt --strict", "logfmt --keep-empty"],
    "text": [
        "pattern `from <user>;<verb>;<n>;<took>;<size>`",
        "pattern `<_> <user>;<_>;<n>;`",
        r"regexp `(?P<user>\w+);(?P<verb>[^;]*);(?P<n>\d+)?`",
    ],
}


def lines_of(form: str, rng: random.Random) -> list[str]:
    """Return random lines of a form, and some of no form."""
    # Below another line, needle would join the indented one to it.
    lines = ["  indented  ", "no fields here", "from nobody", "{not json"]
    for number in range(25):
        fields = {key: rng.choice(values) for key, values in VALUES.items() if rng.random() < 0.85}
        if form == "json":
            typed = {"n": json.loads(fields["n"])} if fields.get("n") in ("5", "7.5") else {}
            more = {"source": "own", "inner": {"k-1": number, "list": [1, "two"]}}
            record = {**fields, **typed, **(more if number % 3 == 0 else {})}
            lines.append(json.dumps(record, ensure_ascii=number % 2 == 0))
        elif form == "logfmt":
            # An empty value would be metadata in needle, and no label in Loki.
            pairs = [f"{k}={json.dumps(v, ensure_ascii=False)}" for k, v in fields.items() if v]
            lines.append(" ".join([*pairs, "source=own" if number % 3 == 0 else "bare"]))
        else:
            lines.append("from " + ";".join(v.replace("=", "") for v in fields.values()))
    return lines


def test(rng: random.Random) -> str:
    """Return a random label filter."""
    kind = rng.randrange(6)
    if kind < 2:
        operator = rng.choice(["=", "!=", "=~", "!~"])
        value = rng.choice(REGEXES if "~" in operator else WORDS)
        return f"{rng.choice(LABELS)}{operator}{json.dumps(value, ensure_ascii=False)}"
    if kind == 2:
        return f"({test(rng)} {rng.choice(['and', 'or', ','])} {test(rng)})"
    label, limits = [("n", ["5", "7.5", "-1"]), ("took", ["1s", "2m"]), ("size", ["1KB"])][kind - 3]
    return f"{label} {rng.choice(['>', '>=', '<', '<=', '==', '!='])} {rng.choice(limits)}"


def line_filter(rng: random.Random) -> str:
    """Return a random line filter."""
    operator = rng.choice(["|=", "!=", "|~", "!~", "|>", "!>"])
    texts = {"=": PARTS, "~": REGEXES[:6], ">": PATTERNS}[operator[1]]
    # Loki drops an empty text beside `or`.
    chosen = [text for text in rng.sample(texts, rng.choice([1, 1, 2])) if text] or [""]
    return operator + " or ".join(json.dumps(text, ensure_ascii=False) for text in chosen)


def pipeline(form: str, rng: random.Random) -> str:
    """Return random stages with a parser for a form."""
    stages = [line_filter(rng) for _ in range(rng.randrange(2))]
    stages.append("| " + rng.choice(PARSERS[form]))
    for _ in range(rng.randrange(4)):
        one, other = rng.sample(LABELS, 2)
        choice = rng.choice([one, f'{one}=~"[a-z]+"', f'{one}="12", {other}'])
        template = rng.choice(TEMPLATES)
        # Loki also runs a single test in the parser, on the value that a later stage replaces.
        is_changed = any(it.startswith(("| label_format", "| drop", "| keep")) for it in stages)
        label_filter = "| " + " and ".join([test(rng)] * (2 if is_changed else 1))
        # After a name, `!=` would begin a test of that label.
        is_after_name = stages[-1].startswith(("| drop", "| keep"))
        stage = [
            label_filter if is_after_name else line_filter(rng),
            label_filter,
            label_filter,
            f'| __error__{rng.choice(["=", "!="])}""',
            f"| line_format `{template}`",
            f"| label_format {one}={other}",
            f"| label_format made=`{template}`",
            f"| drop {rng.choice([choice, '__error__'])}",
            f"| keep {choice}",
        ]
        stages.append(rng.choice(stage))
    return " ".join(stages)


def entry(line: str, labels: dict[str, str]) -> Entry:
    """Return a line with the labels that both programs have."""
    own = ("service_name", "form", "__error_details__")
    return line, tuple(sorted(it for it in labels.items() if it[0] not in own))


def of_loki(logcli: str, stages: str, lines: list[str]) -> list[Entry] | str:
    """Return the entries of Loki's engine, or its error."""
    command = [logcli, "--stdin", "query", "-q", "--include-common-labels", "--limit=1000"]
    done = subprocess.run(
        [*command, "-o", "jsonl", stages],
        input="\n".join(lines) + "\n",
        capture_output=True,
        text=True,
        check=False,
    )
    found = map(json.loads, done.stdout.splitlines())
    return done.stderr if done.returncode else sorted(entry(i["line"], i["labels"]) for i in found)


def of_needle(url: str, query: str) -> list[Entry] | str:
    """Return the entries of needle, or its error."""
    parameters = urllib.parse.urlencode({"query": query, "limit": 1000})
    flags = {"X-Loki-Response-Encoding-Flags": "categorize-labels"}
    request = urllib.request.Request(f"{url}/loki/api/v1/query_range?{parameters}", headers=flags)
    try:
        with urllib.request.urlopen(request) as response:
            streams = json.load(response)["data"]["result"]
    except urllib.error.HTTPError as error:
        return error.read().decode()
    return sorted(
        entry(line, {**stream["stream"], **more.get("parsed", {})})
        for stream in streams
        for _, line, more in stream["values"]
    )


def push(url: str, form: str, lines: list[str]) -> None:
    """Send lines with the label that logcli gives its input."""
    values = [[str(time.time_ns() - 10**9 + at), line] for at, line in enumerate(lines)]
    body = {"streams": [{"stream": {"source": "logcli", "form": form}, "values": values}]}
    headers = {"content-type": "application/json"}
    request = urllib.request.Request(f"{url}/loki/api/v1/push", json.dumps(body).encode(), headers)
    urllib.request.urlopen(request).close()


def main() -> None:
    """Compare the results of all pipelines."""
    logcli, url, count, seed = sys.argv[1:]
    rng = random.Random(int(seed))
    lines = {form: lines_of(form, rng) for form in PARSERS}
    for form, own in lines.items():
        push(url, form, own)

    def differs(case: tuple[str, str]) -> bool:
        form, stages = case
        loki = of_loki(logcli, stages, lines[form])
        needle = of_needle(url, f'{{form="{form}"}} {stages}')
        if isinstance(loki, str) or isinstance(needle, str):
            print(f"{stages}\n  Loki: {loki!s:.300}\n  needle: {needle!s:.300}")
        elif loki != needle:
            only_loki, only_needle = set(loki) - set(needle), set(needle) - set(loki)
            print(f"{stages}\n  Loki: {sorted(only_loki)[:1]}\n  needle: {sorted(only_needle)[:1]}")
        return loki != needle

    forms = [rng.choice(list(PARSERS)) for _ in range(int(count))]
    cases = [(form, pipeline(form, rng)) for form in forms]
    with ThreadPoolExecutor(3) as pool:
        print(f"{sum(pool.map(differs, cases))} of {count} differ")


main()
