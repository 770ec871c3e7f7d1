using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>The console's tasks on files show their progress on a terminal, and clear it at the end.</summary>
public sealed class ProgressTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("orleanspbft-progress-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("verify")]
    [InlineData("export")]
    public async Task Reading_a_backup_shows_how_much_of_the_file_is_read(string command)
    {
        var backup = Path.Combine(Repository.HarboursUnderTest.Last(), "backup.pbft");
        string[] output = command == "export" ? ["--out", Path.Combine(_folder, "lines")] : [];

        var run = await ConsoleRun.OfAsync(["backup", command, backup, .. output], TextReader.Null, isTerminal: true);

        Assert.Equal(0, run.ExitCode);
        Assert.Matches(@"reading the state \[#+ *\] (99|100) %\e\[K\r\e\[K$", run.Errors);
    }
}
