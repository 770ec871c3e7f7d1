# Prints a C# file with the fragment $OLD replaced by $NEW. White space, comments and a comma before a closing bracket
# do not count, so a formatter can change them. Exits with 1 if the fragment is missing, and with 2 if it is not unique.

# Returns the characters of a text that count, and sets position[i] to where the i-th of them is in the text.
function squeeze(text,    lines, count, offset, result, n, i, j, code, c) {
  count = split(text, lines, "\n")
  for (i = 1; i <= count; i++) {
    code = lines[i]
    sub(/(^|[ \t])\/\/.*/, "", code)
    for (j = 1; j <= length(code); j++) {
      c = substr(code, j, 1)
      if (index(" \t\r", c)) continue
      if (index(")]}", c) && substr(result, n, 1) == ",") result = substr(result, 1, --n)
      result = result c
      position[++n] = offset + j
    }
    offset += length(lines[i]) + 1
  }
  return result
}

{ source = source $0 "\n" }

END {
  fragment = squeeze(ENVIRON["OLD"])
  all = squeeze(source)
  first = index(all, fragment)
  if (fragment == "" || !first) exit 1
  if (index(substr(all, first + 1), fragment)) exit 2
  last = first + length(fragment) - 1
  printf "%s%s%s", substr(source, 1, position[first] - 1), ENVIRON["NEW"], substr(source, position[last] + 1)
}
