# shellcheck shell=bash
# Builds and runs the application in tests/support/harbour, for eng/try-upgrade and eng/freeze-harbour. They source it,
# and so do eng/freeze-depot and eng/freeze-vault, for their own applications.
#
# A *build* is a folder of $work with the console, the application in each edition of its grains, and a link to the
# `dotnet` that runs them. The functions below use the build that $build names, and the cluster that new_cluster has
# begun last.
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
work=$(mktemp -d)
port=${PBFT_HARBOUR_PORT:-7700} # and the next three, each also plus 10 for HTTP, and plus 1,000 for Orleans' gateways
members=(replica-{0..3})
build=
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_TieredPGO=0

clean_up() {
  local status=$?
  # The console starts silos that are no children of this script.
  jobs -p | cat - "$work"/*/cluster/*/silo.pid 2>/dev/null | xargs -r kill -9 2>/dev/null || true
  if [ "$status" -eq 0 ]; then rm -rf "$work"; else echo "The clusters and their logs are in $work." >&2; fi
}
trap clean_up EXIT

step() { printf '\n== %s (after %s s)\n' "$1" "$SECONDS"; }

# await DESCRIPTION COMMAND...: waits until the command succeeds. The limit only ends a run that hangs.
await() {
  local end=$((SECONDS + 180))
  until "${@:2}"; do
    [ "$SECONDS" -lt "$end" ] || { echo "Gave up waiting until $1." >&2; return 1; }
    sleep 0.5
  done
}

# --- Builds ---

# copy_files FOLDER PATH...: copies files of the working tree, without those that Git ignores.
copy_files() {
  (cd "$root" && git ls-files -z --cached --others --exclude-standard -- "${@:2}" |
    tar -c --null --ignore-failed-read -T -) | tar -x -C "$1"
}

# find_dotnet MAJOR: prints the path of a `dotnet` with that SDK. If the machine has none, it installs conda-forge's.
find_dotnet() {
  if grep -q "^$1\." <<<"$(dotnet --list-sdks)"; then
    command -v dotnet
  elif command -v micromamba >/dev/null; then
    micromamba create --yes --quiet --prefix "$work/dotnet-$1" --channel conda-forge "dotnet=$1" >&2
    echo "$work/dotnet-$1/lib/dotnet/dotnet"
  else
    echo "The release needs the .NET $1 SDK. Install it beside the newer one, or install micromamba." >&2
    return 1
  fi
}

# check_out BUILD [COMMIT]: gets the product from a commit or from the working tree, and today's application.
check_out() {
  local source=$work/$1/source dotnet
  mkdir -p "$source"
  if [ $# -eq 1 ]; then
    copy_files "$source" .
  else
    git -C "$root" archive "$2" | tar -x -C "$source"
    copy_files "$source" tests/support/{Directory.Build.props,harbour} tests/frozen/harbour/grains
  fi
  dotnet=$(find_dotnet "$(jq -r '.sdk.version | split(".")[0]' "$source/global.json")")
  ln -s "$dotnet" "$work/$1/dotnet"
}

# compile BUILD EDITION...
compile() {
  local edition
  step "build $1"
  compile_project "$1" client console
  for edition in "${@:2}"; do compile_project "$1" tests/support/harbour "$edition" "-p:Edition=$edition"; done
}

# compile_project BUILD PROJECT NAME [OPTION...]: builds a project, and moves its output to the build's folder of that name.
compile_project() (
  cd -P "$work/$1/source" || return
  "$work/$1/dotnet" build "$2" --verbosity quiet -p:RunAnalyzers=false "${@:4}"
  mv -T "$2"/bin/Debug/net* "$work/$1/$3"
)

# The console of a release may need an older .NET than the application that uses the release.
pbft() { "$(realpath "$work/$build/console")/../dotnet" "$work/$build/console/OrleansPbft.ClientConsole.dll" --timeout 120 "$@"; }

# application EDITION: prints the path of the application's assembly.
application() { echo "$work/$build/$1/Harbour.dll"; }

# --- Clusters ---

# new_cluster KIND [FOLDER]: begins a cluster of the kind local, orleans or federation, in a folder that it enters.
new_cluster() {
  kind=$1
  mkdir -p "$work/${2:-$1}/callers"
  cd "$work/${2:-$1}" || return
  export HARBOUR_GATE=$PWD/gate
  unset Pbft__Client__OpenAccess # each cluster begins with the defaults
  local creates=(--create)
  [[ $(pbft keys id --help) == *--create* ]] || creates=() # up to 1.0.0, the command always creates
  authority="domain=port keys=$(pbft keys id "${creates[@]}" callers/authority.pem) roles=clerk"
  case $kind in
    local) route=(--Endpoints "$(endpoint_of replica-0)") ;;
    orleans) route=(--Endpoints "$(for member in "${members[@]}"; do endpoint_of "$member"; done | paste -sd,)") ;;
    federation) route=(--Folder cluster/client) ;;
  esac
  [ "$kind" != local ] || return 0
  local options=(--service "Grains,KeyValueStore" --option LedgerMiB=16 --option CheckpointInterval=8)
  if [ "$kind" = orleans ]; then
    options+=(--orleans)
    export Pbft__Client__OpenAccess=OrleansPorts # the callers' Orleans client has no TLS
  fi
  pbft cluster start "${options[@]}" --port "$port" --http-port $((port + 10)) --role-authority "$authority" \
    -- "$work/$build/dotnet" "$(application 1)"
}

endpoint_of() { echo "http://127.0.0.1:$((port + 10 + ${1#replica-}))"; }

# callers STEP [SETTING...]: runs a step of the application's callers.
callers() (become_callers "$@")

become_callers() { exec "$work/$build/dotnet" "$(application 2)" "$1" --Files callers "${route[@]}" "${@:2}"; }

# Until the gate opens, no silo answers a request of the outbox.
close_gate() { touch gate; }

open_gate() { rm gate; }

# start_local EDITION [SETTING...]. FrozenLocalClusterTests starts a recorded cluster with the same settings.
start_local() {
  local founds=()
  [ -d data ] || founds=(--Environment Development) # the releases have no --new-cluster
  : >silo.log
  "$work/$build/dotnet" "$(application "$1")" --Urls "$(endpoint_of replica-0)" --Pbft:JournalDirectory data "${founds[@]}" \
    --Pbft:Service Grains,KeyValueStore --Pbft:LedgerMiB 16 --Pbft:CheckpointInterval 8 \
    --Pbft:RoleAuthority "$authority" "${@:2}" >>silo.log 2>&1 &
  local_silo=$!
  await "the silo serves" serves_or_has_ended
  grep -q '^Serving' silo.log || { cat silo.log; return 1; }
}

serves_or_has_ended() { grep -q '^Serving' silo.log || ! kill -0 "$local_silo" 2>/dev/null; }

stop_local() { kill "$local_silo" && wait "$local_silo"; }

kill_local() {
  kill -9 "$local_silo"
  wait "$local_silo" 2>/dev/null || [ $? -eq 137 ]
}

# as_member MEMBER GROUP COMMAND...: runs a command of the console with a member's keys, as the manual says for this kind.
as_member() {
  if [ "$kind" = federation ]; then
    pbft --config "cluster/$1" "${@:2}"
  else
    local words=() word
    for word in "${@:2}"; do
      [ "$word" != -- ] || words+=(--folder "cluster/$1")
      words+=("$word")
    done
    [[ " $* " == *" -- "* ]] || words+=(--folder "cluster/$1")
    pbft --endpoint "$(endpoint_of "$1")" "${words[@]}"
  fi
}

# Has two further members approve the proposal whose JSON is on the standard input.
approve() {
  local proposal member
  proposal=$(jq -er .id)
  for member in "${members[@]:1:2}"; do as_member "$member" members approve "$proposal"; done
}

silos_have_ended() { ! grep -qE 'running, process|stopping' <<<"$(pbft cluster list)"; }

# pack FILE PATH...: archives files without logs, and what belongs to a running process.
pack() {
  tar -czf "$1" --owner 0 --group 0 --numeric-owner \
    --exclude 'LOG*' --exclude 'OPTIONS*' --exclude owner --exclude '*.new' --exclude 'silo.*' "${@:2}"
}

# The releases up to 1.0.0 ask for no choice about a migrated value's past.
chooses_pasts() { [[ $(pbft cluster upgrade check --help) == *--keep-past* ]]; }

# upgrade_grains EDITION [--allow-removal [--keep-past NAME]]: follows the guide to upgrades.
upgrade_grains() {
  local member
  for member in "${members[@]}"; do
    as_member "$member" cluster upgrade check "${@:2}" -- "$work/$build/dotnet" "$(application "$1")"
  done
  as_member replica-0 cluster upgrade propose "${@:2:1}" --json | approve
  await "the silos have ended for the upgrade" silos_have_ended
  pbft cluster start -- "$work/$build/dotnet" "$(application "$1")"
}

# tell_story KIND [FOLDER]: leaves a running cluster with edition 2, in which work is held and requests wait.
tell_story() {
  step "$1: edition 1"
  new_cluster "$@"
  [ "$kind" != local ] || start_local 1
  callers seed
  if declare -F after_seed >/dev/null; then after_seed; fi
  close_gate
  step "$kind: edition 2"
  if [ "$kind" = local ]; then
    stop_local
    start_local 2 --Pbft:AllowRemovals field:Vessel.0,keep-past:field:Vessel.0
  elif chooses_pasts; then
    upgrade_grains 2 --allow-removal --keep-past field:Vessel.0
  else
    upgrade_grains 2 --allow-removal
  fi
  callers hold
}
