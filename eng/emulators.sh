# shellcheck shell=bash
# Runs the ordinary portable build on .NET for Arm under qemu, and on .NET for Windows under Wine.
# eng/try-platforms sources this file. Everything is installed in the folder $work, apart from NuGet's cache.
: "${work:?}"
export DOTNET_EnableWriteXorExecute=0 # the emulators do not support the second mapping through which .NET writes code

# install_runtime RID: assembles .NET in $work/RID from Microsoft's runtime packs, in the version that this machine has.
install_runtime() {
  local rid=$1 root=$work/$1 version packages framework
  version=$(dotnet --list-runtimes | awk '/^Microsoft.NETCore.App 11\./ { version = $2 } END { print version }')
  mkdir -p "$root/host/fxr/$version"
  cat >"$root/packs.csproj" <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <TargetFramework>net11.0</TargetFramework>
  </PropertyGroup>
  <ItemGroup>
    <PackageDownload Include="Microsoft.NETCore.App.Runtime.$rid" Version="[$version]" />
    <PackageDownload Include="Microsoft.AspNetCore.App.Runtime.$rid" Version="[$version]" />
    <PackageDownload Include="Microsoft.NETCore.App.Host.$rid" Version="[$version]" />
  </ItemGroup>
</Project>
END
  packages=${NUGET_PACKAGES:-$HOME/.nuget/packages}
  limited dotnet restore "$root/packs.csproj" --packages "$packages" --disable-build-servers --verbosity quiet
  for framework in Microsoft.NETCore.App Microsoft.AspNetCore.App; do
    mkdir -p "$root/shared/$framework/$version"
    find "$packages/${framework,,}.runtime.$rid/$version/runtimes" -type f \
      -exec cp -t "$root/shared/$framework/$version" {} +
  done
  mv "$root/shared/Microsoft.NETCore.App/$version"/*hostfxr* "$root/host/fxr/$version"
  cp "$packages/microsoft.netcore.app.host.$rid/$version/runtimes/$rid/native"/apphost* "$root/apphost"
}

# apphost RID ASSEMBLY: makes an executable for a built program, and prints its path. The packs have no `dotnet` command.
# Like the SDK, this writes the assembly's relative path over a placeholder, which is the SHA-256 of "foobar".
apphost() {
  local executable
  executable=$work/$1/$(basename "$2" .dll).exe
  ASSEMBLY=$(realpath -e --relative-to "$work/$1" "$2") PLACEHOLDER=$(printf foobar | sha256sum | cut -c1-64) \
    perl -0777 -pe 's/$ENV{PLACEHOLDER}\0{960}/pack "a1024", $ENV{ASSEMBLY}/e or die "The apphost has no placeholder"' \
    "$work/$1/apphost" >"$executable"
  chmod +x "$executable"
  echo "$executable"
}

# --- Arm ---

# Unpacks Debian's libraries for arm64. apt gets its own sources and state, so that the machine's stay as they are.
install_arm() (
  install_runtime linux-arm64
  mkdir -p "$work/apt/partial"
  cd "$work/apt" || exit
  echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian bookworm main' \
    >"$work/sources.list"
  apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o APT::Sandbox::User="$(id -un)"
    -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=-
    -o Dir::State::Lists="$PWD" -o Dir::State::Status=/dev/null -o Dir::Cache="$PWD")
  limited "${apt[@]}" update
  limited "${apt[@]}" download libc6 libgcc-s1 libstdc++6 libssl3 libicu72
  for package in *.deb; do dpkg --extract "$package" "$work/debian-arm64"; done
)

# The command before an executable. The heap is limited to 1 GiB, because qemu keeps a record of each reserved page.
# shellcheck disable=SC2034
on_arm=(env DOTNET_ROOT="$work/linux-arm64" DOTNET_GCHeapHardLimit=0x40000000
  qemu-aarch64 -cpu neoverse-n1 -L "$work/debian-arm64")

# --- Windows ---

export WINEPREFIX=$work/wine WINEDEBUG=-all
wine_shim=$PWD/tests/support/OrleansPbft.WineShim/bin/Debug/net11.0/OrleansPbft.WineShim.dll

install_windows() {
  install_runtime win-x64
  limited dotnet "$wine_shim" "$work"/win-x64/shared/Microsoft.NETCore.App/*
  mkdir "$WINEPREFIX"
  wineserver --persistent # otherwise Wine boots again for each command
  # Without the overrides, Wine offers to download Mono and Gecko.
  WINEDLLOVERRIDES='mscoree,mshtml=' limited wine winecfg -v win10 &>"$work/wine.log"
}

# Ends the processes of this Wine prefix, and no others.
stop_windows() { if [ -d "$WINEPREFIX" ] && wineserver --kill; then limited wineserver --wait; fi; }

# The command before an executable. Wine decodes arguments and file names by the locale, and its drive Z: is the root.
# shellcheck disable=SC2034
on_windows=(env LC_ALL=C.UTF-8 DOTNET_ROOT="Z:$work/win-x64" wine)
