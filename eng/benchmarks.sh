# shellcheck shell=bash
# What the scripts eng/measure* share. They source it in the repository's root.

build() { dotnet build --nologo -v quiet -clp:"ErrorsOnly;NoSummary" -c Release "$@"; }

# The baseline is the last version that kept its state in memory. It gets today's callers.
build_baseline() {
  local baseline=artifacts/baseline
  if [ ! -d $baseline ]; then
    mkdir -p $baseline.new
    git archive 5cb7f63d | tar -x -C $baseline.new
    mv $baseline.new $baseline
  fi
  mkdir -p $baseline/eng/load
  cp -p eng/load/Load.csproj eng/load/Program.cs $baseline/eng/load
  for project in silo client eng/load; do build $baseline/$project; done
}

benchmark() { dotnet tests/OrleansPbft.Benchmarks/bin/Release/net10.0/OrleansPbft.Benchmarks.dll "$@"; }
