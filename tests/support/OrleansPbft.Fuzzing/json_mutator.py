"""Changes JSON and keeps its syntax, which the mutations of afl-fuzz seldom do.

This is a custom mutator of AFL++ (https://aflplus.plus/docs/custom_mutators). It finds tokens by their look, so the
JSON may be surrounded by other bytes.
"""

import random
import re

STRING = rb'"(?:[^"\\\n]|\\.)*"'
SCALAR = re.compile(STRING + rb"|-?\d[\d.eE+-]*|true|false|null")
INNERMOST = re.compile(rb"\[[^\[\]{}]*\]|\{[^\[\]{}]*\}")
# The largest and the smallest 64-bit integer get past a parser, and so reach the checks of ranges behind it.
NUMBERS = b"0 -1 -0 0.5 256 2147483648 9223372036854775807 -9223372036854775808 99999999999999999999 1e999".split()
VALUES = NUMBERS + b'null true "" "a" "0" "NaN" [] {} [null]'.split()
IN_STRINGS = rb"0 9 a Z - + . : / , = e999 99999999999999999999 \u0000 \ud800 \n".split() + [b" ", b""]


def init(seed):
    random.seed(seed)


def fuzz_count(data):
    return 1024


def fuzz(data, other, max_size):
    for _ in range(random.choice((1, 1, 2, 3))):
        if token := pick(data):
            data = data[: token.start()] + change(token[0], other) + data[token.end() :]
    return data[:max_size]


def pick(data):
    tokens = [*SCALAR.finditer(data), *INNERMOST.finditer(data)]
    return random.choice(tokens) if tokens else None


def change(token, other):
    choice, inside = random.randrange(6), token[1:-1]
    if choice == 0 and (borrowed := pick(other or b"")):
        return borrowed[0]
    if choice == 1:
        return b"[" + token + b"]"
    if choice >= 3 and token.startswith(b'"'):
        at = random.randint(0, len(inside))
        return b'"' + inside[:at] + random.choice(IN_STRINGS) + inside[at + random.randrange(3) :] + b'"'
    if choice >= 3 and token.startswith((b"[", b"{")):
        parts = inside.split(b",")
        return token[:1] + b",".join(random.choices(parts, k=random.randint(0, len(parts) + 1))) + token[-1:]
    return random.choice(VALUES)


def deinit():
    pass
