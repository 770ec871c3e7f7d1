#!/usr/bin/env bash
# On Linux, X509Chain reads the system's root certificates even with CustomRootTrust, which ignores them. So a program
# that only pins keys still parses all roots before its first handshake. Needs strace. Seen with .NET 10.0.12:
#   the system's roots were read
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
cat >App.csproj <<'PROJECT'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework><ImplicitUsings>enable</ImplicitUsings><NuGetAudit>false</NuGetAudit></PropertyGroup>
</Project>
PROJECT
cat >Program.cs <<'PROGRAM'
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

var certificate = new CertificateRequest("CN=own", ECDsa.Create(), HashAlgorithmName.SHA256)
    .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UtcNow.AddDays(1));
var chain = new X509Chain { ChainPolicy = { TrustMode = X509ChainTrustMode.CustomRootTrust } };
chain.ChainPolicy.CustomTrustStore.Add(certificate);
Console.WriteLine($".NET {Environment.Version}");
if (args is ["build"])
    chain.Build(certificate);
PROGRAM
dotnet build -c Release -o out --disable-build-servers
touch roots.pem
for mode in skip build; do SSL_CERT_FILE=$PWD/roots.pem strace -f -e trace=openat -o $mode.txt dotnet out/App.dll $mode; done
[ "$(grep -l roots.pem skip.txt build.txt)" = build.txt ]
echo "the system's roots were read"
