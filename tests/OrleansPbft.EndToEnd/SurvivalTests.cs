using System.Globalization;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Clients survive a restart of the whole cluster: all replicas are killed during their calls, and every call succeeds
/// once.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class SurvivalTests : IDisposable
{
    private const int Clients = 8;
    private const int Kills = 3;
    private const int CallsBetween = 40;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-survival-");
    private readonly long[] _acknowledged = new long[Clients];
    private readonly SemaphoreSlim _answers = new(0);
    private volatile bool _isEnding;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _answers.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Calls_in_progress_succeed_once_when_all_replicas_are_killed_and_restarted()
    {
        var silo = await StartAsync("http://127.0.0.1:0");
        try
        {
            var address = silo.Address;
            Assert.DoesNotMatch(@"\[(1001|1003|2020)\]", silo.Process.Output); // a first start begins with the banner
            await using var connection = await ClusterTarget.Silo(address).ConnectAsync(Cancelled);
            var calls = Enumerable.Range(0, Clients).Select(i => CallAsync(connection, i)).ToArray();
            for (var kill = 0; kill < Kills; kill++)
            {
                await AnswersAsync(calls);
                silo.Process.Signal(ProgramProcess.Kill);
                await silo.Process.ExitAsync();
                await silo.DisposeAsync();
                silo = await StartAsync(address.GetLeftPart(UriPartial.Authority));
                await silo.Process.SaidAsync("[1003]", "opened its journal");
                await silo.Process.SaidAsync("[2020]", "begins in");
            }

            await AnswersAsync(calls);
            _isEnding = true;
            await Task.WhenAll(calls).InTime();
            await CheckAsync(connection);
        }
        finally
        {
            await silo.DisposeAsync();
        }
    }

    /// <summary>The counter of each client shows what was acknowledged to it.</summary>
    private async Task CheckAsync(EpochFollower connection)
    {
        using var key = KeyPair.Create();
        await using var checking = connection.CreateClient(key);
        var store = new KeyValueClient(checking);
        for (var i = 0; i < Clients; i++)
        {
            var value = await store.GetAsync(Key(i), ordered: true, Cancelled);
            Assert.Equal($"{_acknowledged[i]}", Text(value));
        }
    }

    private static string Key(int client) => $"survivor/{client}";

    private static string Text(KeyValueAnswer answer) => Encoding.UTF8.GetString(answer.Result.Value.Span);

    private Task<SiloProcess> StartAsync(string url) =>
        SiloProcess.StartAsync($"--Urls={url}", $"--Pbft:JournalDirectory={_directory.FullName}");

    /// <summary>
    /// Waits until the clients have had some more answers, so that the kills come during their calls.
    /// </summary>
    private async Task AnswersAsync(Task[] calls)
    {
        var ended = Task.WhenAny(calls);
        for (var i = 0; i < CallsBetween; i++)
        {
            var answer = _answers.WaitAsync(Cancelled);
            // A client's loop ends early only if it has failed.
            if (await Task.WhenAny(answer, ended).InTime() == ended)
                await await ended;
        }
    }

    /// <summary>One client with several calls in flight. It waits for each until it succeeds.</summary>
    private async Task CallAsync(EpochFollower connection, int number)
    {
        using var key = KeyPair.Create();
        await using var client = connection.CreateClient(key, new() { RequestTimeout = Timeout.InfiniteTimeSpan });
        var store = new KeyValueClient(client);
        while (!_isEnding)
        {
            var together = await Task.WhenAll(
                Enumerable.Range(0, 3).Select(_ => store.IncrementAsync(Key(number), 1, Cancelled))
            );
            Assert.All(together, static answer => Assert.Equal(KeyValueStatus.Written, answer.Result.Status));

            // The three increments may execute in any order. Each executes once, so the highest result equals the total
            // number of increments.
            _acknowledged[number] += together.Length;
            Assert.Equal(
                _acknowledged[number],
                together.Max(static answer => long.Parse(Text(answer), CultureInfo.InvariantCulture))
            );
            _answers.Release(together.Length);
        }
    }
}
