using System.Runtime.Versioning;
using OrleansPbft.ClientConsole.Prompt;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>
/// The prompt remembers earlier lines. Only their owner can read them, and only useful ones are kept.
/// </summary>
public sealed class HistoryFileTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-history-");
    private readonly StringWriter _notices = new();

    private string File => Path.Combine(_directory.FullName, "state", "orleans-pbft", "history");

    [Fact]
    public void The_history_is_loaded_at_the_next_start()
    {
        Assert.Equal(0, New().Load().Count);
        var file = New();
        file.Append("put a b");
        file.Append("get a");

        var history = New().Load();

        Assert.Equal(["put a b", "get a"], Enumerable.Range(0, history.Count).Select(i => history[i]));
        Assert.Empty(_notices.ToString());
    }

    [Fact]
    [UnsupportedOSPlatform("windows")]
    public void Only_the_owner_can_read_the_history()
    {
        Requires.Unix("file modes");
        New().Append("put secret 1");

        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, System.IO.File.GetUnixFileMode(File));
        Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
            System.IO.File.GetUnixFileMode(Path.GetDirectoryName(File)!)
        );

        System.IO.File.SetUnixFileMode(File, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.OtherRead);
        New().Load();
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, System.IO.File.GetUnixFileMode(File));
    }

    [Fact]
    public void A_line_that_begins_with_a_space_or_is_very_long_is_not_kept()
    {
        var file = New();
        file.Append(" put secret 1");
        file.Append(new('x', HistoryFile.MaxLineLength + 1));
        file.Append("a\nb");
        Assert.Equal(0, New().Load().Count);

        file.Append("get a");
        Assert.Equal("get a\n", System.IO.File.ReadAllText(File));
    }

    [Fact]
    public void The_newest_lines_are_loaded_and_a_long_file_is_shortened()
    {
        var file = New();
        for (var i = 0; i < (2 * LineHistory.MaxLines) + 1; i++)
            file.Append($"get {i}");

        var history = New().Load();

        Assert.Equal(
            (LineHistory.MaxLines, $"get {LineHistory.MaxLines + 1}", $"get {2 * LineHistory.MaxLines}"),
            (history.Count, history[0], history[^1])
        );
        Assert.Equal(LineHistory.MaxLines, System.IO.File.ReadLines(File).Count());
        Assert.Single(Directory.GetFiles(Path.GetDirectoryName(File)!));
        if (!OperatingSystem.IsWindows())
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, System.IO.File.GetUnixFileMode(File));
    }

    [Fact]
    public void A_history_that_cannot_be_saved_is_reported_once()
    {
        Directory.CreateDirectory(File); // a folder instead of the file
        var file = New();
        file.Append("get a");
        file.Append("get b");

        Assert.StartsWith("The command history is not saved: ", _notices.ToString(), StringComparison.Ordinal);
        Assert.Single(_notices.ToString().TrimEnd().Split(Environment.NewLine));
    }

    [Fact]
    public void A_history_without_a_file_reports_no_problem()
    {
        var file = new HistoryFile(null, _notices);
        file.Append("get a");

        Assert.Equal(0, file.Load().Count);
        Assert.Empty(_notices.ToString());
    }

    [Theory]
    [InlineData("/state", "/home/her", "/state/orleans-pbft/history")]
    [InlineData(null, "/home/her", "/home/her/.local/state/orleans-pbft/history")]
    [InlineData("relative", "/home/her", "/home/her/.local/state/orleans-pbft/history")]
    [InlineData(null, null, null)]
    public void The_history_file_is_in_the_users_state_folder(string? state, string? home, string? path)
    {
        Requires.Unix("the variables HOME and XDG_STATE_HOME");
        Assert.Equal(
            path,
            HistoryFile.DefaultPath(name =>
                name == "XDG_STATE_HOME" ? state
                : name == "HOME" ? home
                : null
            )
        );
    }

    public void Dispose()
    {
        _notices.Dispose();
        _directory.Delete(recursive: true);
    }

    private HistoryFile New() => new(File, _notices);
}
