# shellcheck shell=bash
# What .ci/run and eng/nightly have in common: preparing the machine, and counting results. They source it.
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1
export DOTNET_TieredPGO=0 # the compiler and the tests do not live long enough to gain from profiles
export DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0 # a thread that spins takes a core from another process
export PBFT_VERIFY_INSERTS=1 # see tests/VerifiedInserts.cs
export PBFT_REQUIRE="bash chromium icu node npm openssl pkcs11-tool prometheus redis-server softhsm2-util tzdata" # see Requires.cs

results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT
passed=0
failures=()
started=() # the names of the checks in the background, by process id

step() { printf '\n== %s (after %s s)\n' "$1" "$SECONDS"; }

# Runs a command as a step that counts like one test. The next steps run even if it fails.
check() {
  step "$1"
  if "${@:2}"; then passed=$((passed + 1)); else failures+=("$1"); fi
}

# Starts a check in the background. finish_checks waits for the check, prints its output, and counts it.
start_check() {
  (exec >"$results/$BASHPID.log" 2>&1; "${@:2}") &
  started[$!]=$1
}

finish_checks() {
  local process
  for process in "${!started[@]}"; do
    check "${started[process]}" wait "$process"
    cat "$results/$process.log"
  done
  started=()
}

# The README's test command. Here it also writes down what it counted.
run_tests() { dotnet test --logger trx --results-directory "$results" "$@"; }

# The check for CSharpier's MSBuild package walks all folders, and fails if another step deletes one meanwhile.
check_format() { dotnet tool restore && dotnet csharpier check --no-msbuild-check .; }

# Installs what the tests need, and the Debian packages that are given.
install_programs() {
  local missing=() as_root=()
  for package in "$@"; do dpkg -s "$package" >/dev/null 2>&1 || missing+=("$package"); done
  [ -n "${PBFT_CHROMIUM:-}" ] || [ -x /usr/bin/chromium ] || missing+=(chromium)
  command -v npm >/dev/null || missing+=(nodejs npm)
  command -v pkcs11-tool >/dev/null || missing+=(opensc)
  command -v softhsm2-util >/dev/null || missing+=(softhsm2)
  for program in unzip curl openssl redis-server prometheus; do command -v "$program" >/dev/null || missing+=("$program"); done
  if [ ${#missing[@]} -gt 0 ] && command -v apt-get >/dev/null; then
    step "what some tests need: ${missing[*]}"
    [ "$(id -u)" -eq 0 ] || as_root=(sudo)
    "${as_root[@]}" apt-get update -qq
    DEBIAN_FRONTEND=noninteractive "${as_root[@]}" apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
  fi

  step "what the TypeScript package needs, OpenTelemetry's decoders, an OpenID provider, and the generator of a TypeScript client"
  for project in src/OrleansPbft.TypeScript tests/OrleansPbft.{EndToEnd/otlp-receiver,ReplicatedGrains.Tests/{GeneratedClients/typescript-client,Server/HttpApi/oidc-provider}}; do
    npm ci --prefix "$project" --ignore-scripts --no-audit --no-fund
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
  PBFT_REQUIRE+=" postgresql"
}

count() { grep -ho "<Counters [^>]*" "$results"/*.trx | grep -o " $1=\"[0-9]*" | awk -F'"' '{ n += $2 } END { print n + 0 }'; }

# Adds up the durations of each class's tests. Classes run side by side, and the start of a fixture is not included.
print_slowest_classes() {
  step "the slowest classes"
  awk 'function attribute(name,  value) { value = $0; sub(".* " name "=\"", "", value); sub(/".*/, "", value); return value }
       /<UnitTestResult .* duration="/ {
         class = attribute("testName"); sub(/\(.*/, "", class); sub(/\.[^.]*$/, "", class)
         split(attribute("duration"), time, ":")
         seconds[class] += 3600 * time[1] + 60 * time[2] + time[3]; tests[class]++
       }
       END { for (class in seconds) printf "%7.1f s %5d tests  %s\n", seconds[class], tests[class], class }' "$results"/*.trx |
    sort -rn | sed -n 1,20p
}

# print_totals [PASSED FAILED]: prints the closing line for the checks and so many tests. Fails if anything failed.
print_totals() {
  local failed=$((${2:-0} + ${#failures[@]}))
  [ ${#failures[@]} -eq 0 ] || printf 'failed: %s\n' "${failures[@]}"
  printf '\n%s passed, %s failed\n' $((${1:-0} + passed)) "$failed"
  [ "$failed" -eq 0 ]
}

# Repeats the failures for whoever sees only the end, prints a closing line of counts, and fails if anything failed.
summarize() {
  compgen -G "$results/*.trx" >/dev/null || { echo "No test has written a result."; return 1; }
  print_slowest_classes
  step "summary"
  awk '/<UnitTestResult .*outcome="Failed"/ { sub(/.* testName="/, ""); sub(/".*/, ""); print "failed: " $0 }
       /<ErrorInfo>/ { message = 6; places = 2; next }
       /<\/ErrorInfo>/ { message = places = 0 }
       /<StackTrace>/ { message = 0 }
       message-- > 0 || (/:line [0-9]/ && places-- > 0) { gsub(/ *<\/?(Message|StackTrace)> */, ""); print "  " substr($0, 1, 300) }' "$results"/*.trx
  print_totals "$(count passed)" "$(count failed)" && [ "$(count passed)" -gt 0 ]
}
