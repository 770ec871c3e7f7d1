# shellcheck shell=bash
# What .ci/run and eng/nightly have in common: preparing the machine, and counting results. They source it.
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1
export DOTNET_TieredPGO=0 # the compiler and the tests do not live long enough to gain from profiles
export DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0 # a thread that spins takes a core from another process
export PBFT_REQUIRE_BROWSER=1 PBFT_REQUIRE_NODE=1 PBFT_REQUIRE_REDIS=1 PBFT_REQUIRE_PROMETHEUS=1 PBFT_REQUIRE_OPENSSL=1 # tests fail without these, instead of being skipped

results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT
passed=0
failures=()

step() { printf '\n== %s (after %s s)\n' "$1" "$SECONDS"; }

# Runs a command as a step that counts like one test. The next steps run even if it fails.
check() {
  step "$1"
  if "${@:2}"; then passed=$((passed + 1)); else failures+=("$1"); fi
}

# The README's test command. Here it also writes down what it counted.
run_tests() { dotnet test --logger trx --results-directory "$results" "$@"; }

check_format() { dotnet tool restore && dotnet csharpier check .; }

# Installs what the tests need, and the Debian packages that are given.
install_programs() {
  local missing=() as_root=()
  for package in "$@"; do dpkg -s "$package" >/dev/null 2>&1 || missing+=("$package"); done
  [ -n "${PBFT_CHROMIUM:-}" ] || [ -x /usr/bin/chromium ] || missing+=(chromium)
  command -v npm >/dev/null || missing+=(nodejs npm)
  for program in unzip curl openssl redis-server prometheus; do command -v "$program" >/dev/null || missing+=("$program"); done
  if [ ${#missing[@]} -gt 0 ] && command -v apt-get >/dev/null; then
    step "what some tests need: ${missing[*]}"
    [ "$(id -u)" -eq 0 ] || as_root=(sudo)
    "${as_root[@]}" apt-get update -qq
    DEBIAN_FRONTEND=noninteractive "${as_root[@]}" apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
  fi

  step "OpenTelemetry's decoders, and the generator of a TypeScript client"
  for project in otlp-receiver typescript-client; do
    npm ci --prefix "tests/OrleansPbft.EndToEnd/$project" --ignore-scripts --no-audit --no-fund
  done
}

# Runs a PostgreSQL server of our own until the script ends, for the tests of projections. It listens only in its folder.
start_postgres() {
  local bin
  bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -1)
  postgres_folder=$(mktemp -d)
  postgres=("$bin/pg_ctl" --silent --pgdata "$postgres_folder/data")
  if [ "$(id -u)" -eq 0 ]; then # it refuses to run as root
    chown postgres "$postgres_folder"
    postgres=(env --chdir=/ runuser -u postgres -- "${postgres[@]}")
  fi
  "${postgres[@]}" initdb -o "--auth=trust --username=postgres --encoding=UTF8 --no-locale --no-sync"
  "${postgres[@]}" start --log "$postgres_folder/log" -o "-h '' -k $postgres_folder -F"
  trap '"${postgres[@]}" stop --mode immediate; rm -rf "$postgres_folder" "$results"' EXIT
  export PBFT_POSTGRES="Host=$postgres_folder;Username=postgres"
}

count() { grep -ho "<Counters [^>]*" "$results"/*.trx | grep -o " $1=\"[0-9]*" | awk -F'"' '{ n += $2 } END { print n + 0 }'; }

# Repeats the failures for whoever sees only the end, prints a closing line of counts, and fails if anything failed.
summarize() {
  step "summary"
  compgen -G "$results/*.trx" >/dev/null || { echo "No test has written a result."; return 1; }
  awk '/<UnitTestResult .*outcome="Failed"/ { sub(/.* testName="/, ""); sub(/".*/, ""); print "failed: " $0 }
       /<ErrorInfo>/ { message = 6; places = 2; next }
       /<\/ErrorInfo>/ { message = places = 0 }
       /<StackTrace>/ { message = 0 }
       message-- > 0 || (/:line [0-9]/ && places-- > 0) { gsub(/ *<\/?(Message|StackTrace)> */, ""); print "  " substr($0, 1, 300) }' "$results"/*.trx
  [ ${#failures[@]} -eq 0 ] || printf 'failed: %s\n' "${failures[@]}"
  local tests failed
  tests=$(count passed)
  failed=$(($(count failed) + ${#failures[@]}))
  printf '\n%s passed, %s failed\n' $((tests + passed)) "$failed"
  [ "$failed" -eq 0 ] && [ "$tests" -gt 0 ]
}
