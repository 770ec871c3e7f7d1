using System.Diagnostics;
using System.Reflection;

namespace OrleansPbft.Site;

/// <summary>The folder artifacts/site, in which DocFX gets its input and writes the site.</summary>
internal sealed class SiteFolder
{
    public static string Repository { get; } =
        typeof(SiteFolder)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static attribute => attribute.Key == "Repository")
            .Value!;

    public string Root { get; } = Path.Combine(Repository, "artifacts", "site");

    public string Html => Path.Combine(Root, "html");

    public void Reset()
    {
        if (Directory.Exists(Root))
            Directory.Delete(Root, recursive: true);
        Directory.CreateDirectory(Root);
        File.Copy(Path.Combine(Repository, "docs", "site", "docfx.json"), Path.Combine(Root, "docfx.json"));
    }

    /// <summary>Gets the full path of one of DocFX's input files, and creates its folder.</summary>
    public string GetInput(string path)
    {
        var file = Path.Combine(Root, "input", path);
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        return file;
    }

    /// <summary>Runs a stage of DocFX. A warning, such as a broken link, fails it.</summary>
    public void RunDocfx(string stage) => Run("dotnet", "docfx", stage, "--warningsAsErrors", "--logLevel", "Warning");

    public void Run(string program, params string[] arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(program, arguments) { WorkingDirectory = Root })!;
        Finish(process);
    }

    /// <summary>Lists the files that Git does not ignore, so that no key or build output can reach the site.</summary>
    public static HashSet<string> ListRepository()
    {
        var start = new ProcessStartInfo("git", "ls-files -z --cached --others --exclude-standard")
        {
            WorkingDirectory = Repository,
            RedirectStandardOutput = true,
        };
        using var git = Process.Start(start)!;
        var paths = git.StandardOutput.ReadToEnd().Split('\0');
        Finish(git);
        return [.. paths.Where(static path => File.Exists(Path.Combine(Repository, path)))];
    }

    private static void Finish(Process process)
    {
        process.WaitForExit();
        var start = process.StartInfo;
        if (process.ExitCode != 0)
            throw new SiteException(
                $"'{start.FileName} {start.Arguments}{string.Join(' ', start.ArgumentList)}' failed with exit code {process.ExitCode}. Its output is above."
            );
    }
}
