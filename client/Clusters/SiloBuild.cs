namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>Finds or builds the assembly of a silo.</summary>
internal static class SiloBuild
{
    /// <summary>The assembly of the standard silo, which hosts the built-in key-value store.</summary>
    public const string StandardAssembly = "OrleansPbft.SiloProgram.dll";

    /// <summary>The program 'dotnet' of the installation that runs this console. It need not be on the PATH.</summary>
    public static string Dotnet { get; } = FindDotnet();

    /// <summary>
    /// Gets the path of the standard silo's assembly. A published console includes the assembly. In a clone of the
    /// repository, this method builds it.
    /// </summary>
    /// <inheritdoc cref="BuildAsync"/>
    public static async Task<string> StandardAsync(ConsoleIo io, CancellationToken cancelled)
    {
        var carried = Path.Combine(AppContext.BaseDirectory, StandardAssembly);
        if (File.Exists(carried))
            return carried;
        return LaunchCommands.Repository is { } root
            ? await BuildAsync(Path.Combine(root, "silo"), io, cancelled)
            : throw new FileNotFoundException($"{carried} is missing. Install the console again, or give --project.");
    }

    /// <summary>Builds a project, and returns the path of its assembly.</summary>
    /// <exception cref="StartFailedException">The build failed.</exception>
    public static async Task<string> BuildAsync(string project, ConsoleIo io, CancellationToken cancelled)
    {
        io.ShowProgress($"building {project} ...");
        var (exitCode, output, errors) = await ProcessControl.RunAsync(
            new(Dotnet, ["build", Path.GetFullPath(project), "-target:Build", "-getProperty:TargetPath"]),
            cancelled
        );
        if (exitCode == 0 && LinesOf(output) is [.., var assembly] && File.Exists(assembly))
            return assembly;
        throw new StartFailedException([
            $"{project} cannot be built, so nothing was started:",
            .. LinesOf($"{errors}\n{output}").Distinct().Select(static line => $"  {line}"),
        ]);
    }

    private static string FindDotnet()
    {
        var name = OperatingSystem.IsWindows() ? "dotnet.exe" : "dotnet";
        var path = Path.GetFullPath($"../../../{name}", RuntimeEnvironment.GetRuntimeDirectory());
        return File.Exists(path) ? path : "dotnet";
    }

    private static string[] LinesOf(string text) =>
        text.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
}
