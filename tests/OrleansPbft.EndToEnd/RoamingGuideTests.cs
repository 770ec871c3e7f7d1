using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>Starts samples/Roaming, and runs the commands of docs/guides/roaming.md.</summary>
[Trait("Category", "Nightly")]
public sealed class RoamingGuideTests
{
    [Fact]
    public async Task Each_command_has_the_documented_outcome()
    {
        Requires.Unix("a POSIX shell");
        var folder = Directory.CreateTempSubdirectory("orleanspbft-");
        try
        {
            using var shell = new GuideShell(folder.FullName);
            await shell.FollowAsync(
                "docs/guides/roaming.md",
                before: $"""
                $ dotnet '{ProgramProcess.PathOf(
                    "Roaming"
                )}' --Urls=http://127.0.0.1:5080 >trial.log 2>&1 </dev/null & trial=$!
                $ while kill -0 $trial && ! grep -q 'The circle runs' trial.log; do sleep 1; done; cat trial.log
                The circle runs.…
                $ cd roaming
                """
            );
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }
}
