using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tests.Support;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>A key file gives a client the same id in the library and in the console.</summary>
public sealed class ClientKeyTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("orleanspbft-client-key-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_library_and_the_console_use_the_key_in_the_file()
    {
        await using var cluster = new ScriptedSilo();
        await cluster.StartAsync();
        var (first, second) = (Path.Combine(_directory, "first.pem"), Path.Combine(_directory, "second.pem"));

        await ConsoleRun.OfAsync("keys", "id", "--create", first);
        await ConsoleRun.OfAsync("keys", "consent", "--create", second, "bank");

        await using var client = await PbftClient.ConnectAsync(
            new() { Endpoints = [new(cluster.Address)], KeyFile = first },
            TestContext.Current.CancellationToken
        );
        var id = await ConsoleRun.OfAsync("keys", "id", first);
        var put = await ConsoleRun.OfAsync("put", "a", "b", "--endpoint", cluster.Address, "--key", second);

        Assert.Equal(client.Id.ToString(), id.Output.Trim());
        Assert.Equal(ExitCode.Done, put.ExitCode);
        using var key = KeyFile.Load(second);

        // At the prompt, a line can name another key than the line before.
        await using var session = new ConsoleSession(TextWriter.Null);
        foreach (var (path, expected) in new[] { (first, client.Id), (second, key.ClientId) })
        {
            var target = new ClusterTarget(new() { Endpoints = [new(cluster.Address)], KeyFile = path });
            var connected = await session.ConnectAsync(
                target,
                TimeSpan.FromMinutes(1),
                TestContext.Current.CancellationToken
            );
            await new KeyValueClient(connected).GetAsync("a", cancellationToken: TestContext.Current.CancellationToken);
            Assert.Equal(expected, connected.Id);
        }
    }

    [Theory]
    [InlineData("keys id FILE")]
    [InlineData("keys consent FILE bank")]
    [InlineData("put a b --key FILE --endpoint http://127.0.0.1:1")]
    public async Task The_console_makes_no_key_unless_it_is_told_to(string line)
    {
        var path = Path.Combine(_directory, "me.pem");

        var run = await ConsoleRun.OfAsync([.. line.Split(' ').Select(word => word == "FILE" ? path : word)]);

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        Assert.Contains($"There is no key in {path}", run.Errors, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries(_directory));
    }

    [Fact]
    public async Task A_program_in_another_folder_gets_no_new_key()
    {
        var path = Path.Combine(_directory, "me.pem");

        var refusal = await Assert.ThrowsAsync<FileNotFoundException>(() =>
            PbftClient.ConnectAsync(
                new() { Endpoints = [new("http://127.0.0.1:1")], KeyFile = path },
                TestContext.Current.CancellationToken
            )
        );

        Assert.Contains("pbft keys id --create", refusal.Message, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries(_directory));
    }

    [Fact]
    public async Task Callers_that_create_the_file_at_the_same_time_get_the_same_key()
    {
        var path = Path.Combine(_directory, "new", "me.pem");
        using var start = new Barrier(8);

        var ids = await Task.WhenAll(
            Enumerable
                .Range(0, 8)
                .Select(_ =>
                    Task.Factory.StartNew(
                        () =>
                        {
                            start.SignalAndWait(TestContext.Current.CancellationToken);
                            using var key = KeyFile.LoadOrCreate(path);
                            return key.ClientId;
                        },
                        TestContext.Current.CancellationToken,
                        TaskCreationOptions.LongRunning,
                        TaskScheduler.Default
                    )
                )
        );

        using var kept = KeyFile.Load(path); // Load throws if other users can read the file
        Assert.All(ids, id => Assert.Equal(kept.ClientId, id));
        Assert.Equal([path], Directory.GetFiles(Path.GetDirectoryName(path)!));
    }

    [Fact]
    public async Task A_file_without_a_key_is_refused_and_not_replaced()
    {
        var path = Path.Combine(_directory, "notes.txt");
        await File.WriteAllTextAsync(path, "notes", TestContext.Current.CancellationToken);

        var run = await ConsoleRun.OfAsync("keys", "id", "--create", path);

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        Assert.Equal("notes", await File.ReadAllTextAsync(path, TestContext.Current.CancellationToken));
    }
}
