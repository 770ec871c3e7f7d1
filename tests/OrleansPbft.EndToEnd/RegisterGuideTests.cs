using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>Runs the commands of docs/guides/register.md with the built programs.</summary>
[Trait("Category", "Nightly")]
public sealed class RegisterGuideTests
{
    [Fact]
    public async Task Each_command_has_the_documented_outcome()
    {
        Requires.Unix("a POSIX shell");
        var folder = Directory.CreateTempSubdirectory("orleanspbft-register-");
        File.Copy(
            Path.Combine(Repository.Root, "samples/Register/parts.csv"),
            Path.Combine(folder.FullName, "parts.csv")
        );
        Directory.CreateSymbolicLink(
            Path.Combine(folder.FullName, "bin"),
            Path.GetDirectoryName(ProgramProcess.PathOf("Reports"))!
        );
        try
        {
            using var shell = new GuideShell(folder.FullName);
            await shell.FollowAsync("docs/guides/register.md");
        }
        finally
        {
            await Federation.RunAsync("cluster", "stop", Path.Combine(folder.FullName, "fed"));
            folder.Delete(recursive: true);
        }
    }
}
