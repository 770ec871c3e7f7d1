using System.Security.Cryptography;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.ClientConsole.Tests.Tables;

namespace OrleansPbft.ClientConsole.Tests;

[Trait("Category", "Long")]
public sealed class FileCommandTests(TableCommandTests.Cluster cluster) : IClassFixture<TableCommandTests.Cluster>
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_interrupted_upload_continues_unless_its_file_has_changed()
    {
        var (path, content) = (cluster.PathOf("scan.pdf"), RandomNumberGenerator.GetBytes(1_000_000));
        string[] upload = ["grains", "upload", "Deed", "a", path, "--public"];
        await File.WriteAllBytesAsync(path, content, Cancelled);
        await InterruptAsync(cluster.Arguments(upload), path);
        content[0]++;
        await File.WriteAllBytesAsync(path, content, Cancelled);
        Assert.Contains("has changed", (await cluster.RunAsync(upload)).Errors, StringComparison.Ordinal);

        await InterruptAsync(cluster.Arguments(upload), path);
        File.Copy($"{path}.upload", cluster.PathOf("saved"));
        var reference = (await cluster.RunAsync(upload)).Output.Trim();

        Assert.False(File.Exists($"{path}.upload"));
        Assert.Equal(
            reference,
            (await cluster.RunAsync([.. upload, "--progress", cluster.PathOf("saved")])).Output.Trim()
        );
        var download = await cluster.RunAsync("grains", "download", reference, "--out", cluster.PathOf("copy"));
        Assert.Equal(ExitCode.Done, download.ExitCode);
        Assert.Equal(content, await File.ReadAllBytesAsync(cluster.PathOf("copy"), Cancelled));
        var other = $"{reference[..^1]}{(reference[^1] == '0' ? '1' : '0')}";
        var damaged = await cluster.RunAsync("grains", "download", other, "--out", cluster.PathOf("other"));
        Assert.Contains("cut or changed", damaged.Errors, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFiles(cluster.PathOf(""), "other*"));
    }

    [Theory]
    [InlineData("--seal-for", "Deed")]
    [InlineData("--seal-for", "Deed", "--public", "--seal-for", "bank")]
    [InlineData("no grain", "Secret", "--public")]
    [InlineData("bank is unknown", "Deed", "--seal-for", "bank")]
    public async Task An_upload_without_known_readers_and_grain_is_refused(
        string reason,
        string grain,
        params string[] options
    )
    {
        var path = cluster.Write("note.txt", "text");

        var run = await cluster.RunAsync(["grains", "upload", grain, "a", path, .. options]);

        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
        Assert.False(File.Exists($"{path}.upload"));
    }

    /// <summary>Stops the console when it first shows its progress, which makes it ask for the terminal's width.</summary>
    internal static async Task InterruptAsync(string[] arguments, string path)
    {
        using var stop = new CancellationTokenSource();
        var run = await ConsoleRun.OfAsync(arguments, TextReader.Null, isTerminal: true, stop: stop, changeIo: io =>
            io with
            {
                Width = () =>
                {
                    if (File.Exists($"{path}.upload"))
                        stop.Cancel();
                    return 80;
                },
            }
        );
        Assert.Contains("Uploading [####  ", run.Errors, StringComparison.Ordinal);
        Assert.Contains("Stopped.", run.Errors, StringComparison.Ordinal);
    }
}
