using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>Makes the source of another release. A change names its file like <c>Core/Replica.cs</c>.</summary>
internal static class PatchedSource
{
    /// <summary>Asserts that the old text of each change occurs exactly once.</summary>
    public static void AssertApplies((string File, string Old, string New)[] changes) =>
        Assert.All(changes, static change =>
            Assert.Equal(2, File.ReadAllText(PathOf(Repository.Root, change.File)).Split(change.Old).Length)
        );

    /// <summary>Copies all that a silo and the console are built from into a folder, and changes the copy.</summary>
    public static void Write(string root, (string File, string Old, string New)[] changes)
    {
        var files = ((string[])["src", "silo", "client", "eng"])
            .SelectMany(static folder =>
                Directory.EnumerateFiles(Path.Combine(Repository.Root, folder), "*", SearchOption.AllDirectories)
            )
            .Concat(Directory.EnumerateFiles(Repository.Root));
        foreach (var file in files.Select(static path => Path.GetRelativePath(Repository.Root, path)))
        {
            if (file.Split(Path.DirectorySeparatorChar).Intersect(["bin", "obj", "node_modules", ".git"]).Any())
                continue;
            Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(root, file))!);
            File.Copy(Path.Combine(Repository.Root, file), Path.Combine(root, file));
        }

        foreach (var (file, old, changed) in changes)
        {
            var path = PathOf(root, file);
            File.WriteAllText(path, File.ReadAllText(path).Replace(old, changed, StringComparison.Ordinal));
        }
    }

    private static string PathOf(string root, string file) => Path.Combine(root, "src", $"OrleansPbft.{file}");
}
