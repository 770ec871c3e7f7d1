using System.Text;
using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Whatever the primary does wrong, clients still get answers, and nothing is lost or executed twice. After healing,
/// all replicas reach one state.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class FaultyPrimaryTests(FaultyPrimaryTests.QuickSilo fixture)
    : IClassFixture<FaultyPrimaryTests.QuickSilo>
{
    private const int Clients = 4;
    private const int AnswersAfterTheFault = 10; // for each client

    private readonly long[] _acknowledged = new long[Clients];

    [Theory]
    [InlineData("silent", true)]
    [InlineData("stuck", true)]
    [InlineData("wrong", false)]
    [InlineData("lie", false)]
    [InlineData("equivocate", true)]
    [InlineData("slow", false)] // replaced at the end of its term, if the test lasts that long
    [InlineData("censor:all of this test's clients", true)]
    [InlineData("replay", false)]
    [InlineData("corrupt", false)]
    [InlineData("drop:0.5", false)]
    [InlineData("crash", true)]
    public async Task Clients_get_all_their_answers_in_spite_of_a_faulty_primary(string mode, bool isDeposed)
    {
        var endpoint = fixture.Silo.Address;
        await using var connection = await ClusterTarget
            .Silo(endpoint)
            .ConnectAsync(TestContext.Current.CancellationToken);
        using var keys = KeyPair.Create(); // shared by all clients, because the censor fault targets a single key
        var before = await StatusDocument.FetchAsync(endpoint, TestContext.Current.CancellationToken);
        var primary = (int)(before.View % before.N);
        var prefix = $"faulty-primary/{mode.Split(':')[0]}/";
        await Task.WhenAll(
                Enumerable.Range(0, Clients).Select(i => IncrementAsync(connection, keys, prefix, i, times: 3))
            )
            .InTime();

        await FaultAnswer.SetAsync(
            endpoint,
            primary,
            mode.StartsWith("censor", StringComparison.Ordinal) ? $"censor:{keys.PublicKey.ClientId}" : mode,
            TestContext.Current.CancellationToken
        );
        await Task.WhenAll(
                Enumerable
                    .Range(0, Clients)
                    .Select(i => IncrementAsync(connection, keys, prefix, i, AnswersAfterTheFault))
            )
            .InTime();
        var after = await StatusDocument.FetchAsync(endpoint, TestContext.Current.CancellationToken);
        await FaultAnswer.SetAsync(endpoint, primary, null, TestContext.Current.CancellationToken);

        Assert.True(
            after.View > before.View || !isDeposed,
            $"The primary of view {before.View} was {mode}, and the view is {after.View}."
        );
        await using var reader = connection.CreateClient(keys);
        for (var i = 0; i < Clients; i++)
        {
            var counter = await new KeyValueClient(reader)
                .GetAsync(prefix + i, cancellationToken: TestContext.Current.CancellationToken)
                .InTime();
            Assert.Equal($"{_acknowledged[i]}", Encoding.UTF8.GetString(counter.Result.Value.Span));
        }

        await AllInOneStateAsync(endpoint).InTime();
    }

    private async Task IncrementAsync(EpochFollower connection, KeyPair keys, string prefix, int client, int times)
    {
        await using var session = connection.CreateClient(keys, new() { RequestTimeout = SafetyNet.Limit });
        for (var i = 0; i < times; i++)
        {
            await new KeyValueClient(session).IncrementAsync(
                prefix + client,
                cancellationToken: TestContext.Current.CancellationToken
            );
            _acknowledged[client]++;
        }
    }

    private static async Task AllInOneStateAsync(Uri endpoint)
    {
        while (true)
        {
            var status = await StatusDocument.FetchAsync(endpoint, TestContext.Current.CancellationToken);
            if (
                status.Replicas.All(static replica => replica is { State: "Normal", StateDigest: not "" })
                && status.Replicas.DistinctBy(static replica => replica.StateDigest).Count() == 1
            )
                return;
        }
    }

    /// <summary>
    /// A silo with short time-outs and frequent checkpoints, so that view changes and state transfers are frequent too.
    /// </summary>
    public sealed class QuickSilo : SiloFixture
    {
        protected override string[] Settings =>
            [
                "--Pbft:FaultInjection:Enabled=true",
                "--Pbft:RequestTimeout=00:00:00.800",
                "--Pbft:PrimaryTerm=00:00:02",
                "--Pbft:ViewChangeTimeout=00:00:00.800",
                "--Pbft:CheckpointInterval=8",
                "--Pbft:LogWindow=16",
            ];
    }
}
