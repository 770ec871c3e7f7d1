namespace OrleansPbft.Tests;

/// <summary>A folder with a package.json. Its tests are skipped without Node.js, except in CI.</summary>
/// <param name="name">The folder's path, relative to <c>tests</c>.</param>
internal sealed class NodeProject(string name)
{
    private readonly Lazy<Task> _restored = new(() => RestoreAsync(FolderOf(name)));

    public string PathOf(string file) => Path.Combine(FolderOf(name), file);

    /// <summary>Starts a script. Installs the packages first if they are missing.</summary>
    public async Task<ProgramProcess> StartAsync(string script, params string[] arguments)
    {
        var node = Requires.Program("node", package: "nodejs");
        await _restored.Value;
        return ProgramProcess.StartCommand(node, [PathOf(script), .. arguments]);
    }

    private static string FolderOf(string name) => Path.Combine(Repository.Root, "tests", name);

    private static async Task RestoreAsync(string folder)
    {
        if (File.Exists(Path.Combine(folder, "node_modules", ".package-lock.json")))
            return;
        var path = Requires.Program("npm");
        string[] arguments = ["ci", "--prefix", folder, "--ignore-scripts", "--no-audit", "--no-fund"];
        await using var npm = OperatingSystem.IsWindows()
            ? ProgramProcess.StartCommand("cmd.exe", ["/c", "npm", .. arguments]) // npm is a batch file there
            : ProgramProcess.StartCommand(path, arguments);
        Assert.True(await npm.ExitAsync(TimeSpan.FromMinutes(10)) == 0, $"'npm ci' in {folder} failed:\n{npm.Errors}");
    }
}
