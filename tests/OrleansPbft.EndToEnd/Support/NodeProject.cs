using System.ComponentModel;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A folder beside the tests with a package.json. Its tests are skipped without Node.js, except in CI.</summary>
/// <param name="name">The folder's path below <c>tests</c>.</param>
internal sealed class NodeProject(string name)
{
    private const string Needs =
        "This test needs Node.js 18 or newer with npm: https://nodejs.org, or on Debian 'apt-get install nodejs npm'.";

    private readonly Lazy<Task> _restored = new(() => RestoreAsync(FolderOf(name)));

    public string PathOf(string file) => Path.Combine(FolderOf(name), file);

    /// <summary>Starts a script. Installs the packages first if they are missing.</summary>
    public async Task<ProgramProcess> StartAsync(string script, params string[] arguments)
    {
        try
        {
            await _restored.Value;
            return ProgramProcess.StartCommand("node", [PathOf(script), .. arguments]);
        }
        catch (Win32Exception missing)
        {
            Assert.SkipUnless(Environment.GetEnvironmentVariable("PBFT_REQUIRE_NODE") == "1", Needs);
            throw new InvalidOperationException(Needs, missing);
        }
    }

    private static string FolderOf(string name) => Path.Combine(Repository.Root, "tests", name);

    private static async Task RestoreAsync(string folder)
    {
        if (File.Exists(Path.Combine(folder, "node_modules", ".package-lock.json")))
            return;
        await using var npm = ProgramProcess.StartCommand(
            OperatingSystem.IsWindows() ? "npm.cmd" : "npm",
            ["ci", "--prefix", folder, "--ignore-scripts", "--no-audit", "--no-fund"]
        );
        Assert.True(await npm.ExitAsync(TimeSpan.FromMinutes(10)) == 0, $"'npm ci' in {folder} failed:\n{npm.Errors}");
    }
}
