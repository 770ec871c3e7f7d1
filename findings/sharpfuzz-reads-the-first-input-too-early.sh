#!/usr/bin/env bash
# SharpFuzz's Fuzzer.Run reads the first input from stdin before the fuzzer has asked for a run. If the fuzzer writes it
# a moment later, the first run gets no bytes. AFL++ then takes the first seed's edges for unstable, or ends with "No
# instrumentation detected". This plays the fuzzer's side, and sends 5 bytes twice. Seen with SharpFuzz 2.3.0:
#   first run: 0 bytes, second run: 5 bytes
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework><NuGetAudit>false</NuGetAudit></PropertyGroup>
  <ItemGroup><PackageReference Include="SharpFuzz" Version="2.3.0" /></ItemGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
SharpFuzz.Fuzzer.Run(stream => System.Console.WriteLine(stream.Read(new byte[100], 0, 100)));
PROGRAM
cat >fuzzer.py <<'FUZZER'
import ctypes, os, subprocess
libc = ctypes.CDLL(None)
memory = libc.shmget(0, 1 << 16, 0o1600)
(orders, order), (status, statuses) = os.pipe(), os.pipe()
os.dup2(orders, 198), os.dup2(statuses, 199)
file = os.open("input", os.O_RDWR | os.O_CREAT)
target = subprocess.Popen(["dotnet", "out/App.dll"], stdin=file, stdout=subprocess.PIPE, pass_fds=(198, 199),
                          env={**os.environ, "__AFL_SHM_ID": str(memory)})
def run():
    os.pwrite(file, b"hello", 0), os.lseek(file, 0, os.SEEK_SET), os.write(order, bytes(4))
    return int(target.stdout.readline())
target.stdout.readline()  # SharpFuzz's warm-up
print(f"first run: {run()} bytes, second run: {run()} bytes")
target.kill(), libc.shmctl(memory, 0, None)
FUZZER
dotnet --version
dotnet build -o out -v quiet >&2
said=$(python3 fuzzer.py)
echo "$said"
[ "$said" = "first run: 0 bytes, second run: 5 bytes" ]
