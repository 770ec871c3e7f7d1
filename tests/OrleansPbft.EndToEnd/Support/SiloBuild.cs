using System.Reflection;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>Builds an application's silo against the libraries that are built already.</summary>
internal static class SiloBuild
{
    /// <summary>Builds the assembly Purses in a new folder, and returns its path.</summary>
    /// <param name="patched">The root of a <see cref="PatchedSource"/>, to build and use its libraries instead.</param>
    public static async Task<string> BuildAsync(
        DirectoryInfo parent,
        string name,
        string source,
        string version,
        string? patched = null
    )
    {
        var root = patched ?? Repository.Root;
        string[] options = patched is null
            ? ["--no-dependencies"]
            : ["-p:RunAnalyzers=false", "-p:TreatWarningsAsErrors=false"];
        var folder = parent.CreateSubdirectory(name).FullName;
        var configuration = typeof(SiloBuild)
            .Assembly.GetCustomAttribute<AssemblyConfigurationAttribute>()!
            .Configuration;
        await File.WriteAllTextAsync(Path.Combine(folder, "Program.cs"), source);
        await File.WriteAllTextAsync(
            Path.Combine(folder, "Purses.csproj"),
            $"""
                <Project Sdk="Microsoft.NET.Sdk">
                  <PropertyGroup>
                    <OutputType>Exe</OutputType>
                    <TargetFramework>net11.0</TargetFramework>
                    <ImplicitUsings>enable</ImplicitUsings>
                    <Nullable>enable</Nullable>
                    <NuGetAudit>false</NuGetAudit>
                    <NoWarn>PBFT018</NoWarn>
                    <Version>{version}</Version>
                  </PropertyGroup>
                  <ItemGroup>
                    <PackageReference Include="Microsoft.Orleans.Server" Version="{OrleansVersion()}" />
                    <ProjectReference Include="{Path.Combine(
                    root,
                    "src/OrleansPbft.Server.ReplicatedGrains/OrleansPbft.Server.ReplicatedGrains.csproj"
                )}" />
                  </ItemGroup>
                  <Import Project="{Path.Combine(root, "eng/Grains.targets")}" />
                </Project>
                """
        );
        await using var build = ProgramProcess.StartCommand(
            "dotnet",
            ["build", folder, "-c", configuration, "-nodeReuse:false", .. options]
        );
        Assert.True(await build.ExitAsync(limit: TimeSpan.FromMinutes(10)) == 0, build.Output);
        return Path.Combine(folder, "bin", configuration, "net11.0", "Purses.dll");
    }

    private static string OrleansVersion() =>
        System
            .Xml.Linq.XDocument.Load(Path.Combine(Repository.Root, "Directory.Packages.props"))
            .Descendants("PackageVersion")
            .Single(static package => (string?)package.Attribute("Include") == "Microsoft.Orleans.Server")
            .Attribute("Version")!
            .Value;
}
