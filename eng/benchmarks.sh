# shellcheck shell=bash
# What eng/measure-speed and eng/measure-storage share. They source it in the repository's root.

build() { dotnet build --nologo -v quiet -clp:"ErrorsOnly;NoSummary" -c Release "$@"; }

# Builds an earlier commit with its own callers, to run in turns with this one.
build_baseline() {
  local baseline=artifacts/baseline commit
  commit=$(git rev-parse "${PBFT_BASELINE:-f0cc16cc}")
  if [ ! -f "$baseline/$commit" ]; then
    rm -rf $baseline
    mkdir -p $baseline
    git archive "$commit" | tar -x -C $baseline
    touch "$baseline/$commit"
  fi
  # Older callers take the address of a silo for that of etcd. The baseline's never call etcd.
  if grep -q 'Directory.Exists(args' $baseline/eng/load/Program.cs; then
    sed -i 's/Directory.Exists(args\[0\])/args.Length > 0/' $baseline/eng/load/Program.cs
  fi
  for project in silo client eng/load; do build $baseline/$project; done
}

require_etcd() {
  command -v etcd >/dev/null || { echo "etcd is not on the PATH. Debian has it as etcd-server, and conda-forge as etcd." >&2; exit 1; }
}

benchmark() { dotnet tests/OrleansPbft.Benchmarks/bin/Release/net10.0/OrleansPbft.Benchmarks.dll "$@"; }
