using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Services;
using OrleansPbft.Testing;
using static OrleansPbft.ReplicatedGrains.Tests.OutcomeTests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A later release may add fields to its answers. But what replicas parse has exactly one meaning.</summary>
public sealed class UnknownFieldTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(Till));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_client_skips_them_at_each_level_of_an_answer()
    {
        await _tester.GetGrain<ITill>("a").WithCallId("paid").Take(30);
        var client = new LaterSilos(_tester);

        var history = await client.GetHistoryAsync<ITill>("a", null, Cancelled);
        var outcome = await client.GetOutcomeAsync("paid", cancellationToken: Cancelled);

        Assert.Equal("paid", Assert.Single(history.Entries).CallId);
        Assert.Equal(CallIdStatus.Done, outcome.Status);
        Assert.Equal(2, client.Answers);
    }

    [Fact]
    public async Task A_verifier_skips_them_in_the_page_of_a_proof()
    {
        await _tester.GetGrain<ITill>("a").WithCallId("paid").Take(30);
        var read = GrainCall.ReadHistory("Till", "a", new() { Number = 1 });
        var page = await new GrainClient(_tester).AskAsync(read, isReadOnly: false, Cancelled);

        var proven = HistoryProof.FindPage(
            new LedgerCall(GrainCall.Service, read.Encode(), new(ExecutionStatus.Done, WithUnknown(page.Json.Span)))
        );

        Assert.Equal("paid", Assert.Single(proven!.Entries).CallId);
    }

    [Fact]
    public async Task A_replica_refuses_them_in_a_call_and_in_its_query()
    {
        await _tester.GetGrain<ITill>("a").Take(30);
        var read = GrainCall.ReadHistory("Till", "a", new());
        var query = read.Args[2].Json.Span;
        var altered = read with { Args = [.. read.Args[..2], new(null, WithUnknown(query))] };

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() =>
            new GrainClient(_tester).AskAsync(altered, isReadOnly: true, Cancelled)
        );

        Assert.Contains("Argument 3 of ReadHistory", refusal.Message, StringComparison.Ordinal);
        Assert.Throws<OperationRejectedException>(() => GrainCall.Decode(WithUnknown(GrainCall.WhoAmI.Encode())));
    }

    [Fact]
    public void Only_a_client_skips_them_in_the_data_of_the_built_in_services()
    {
        var member = WithUnknown(new MemberRecord("north", 0, null, null, [], null, 0).Encode());
        var range = WithUnknown(ServiceJson.Encode(new LedgerRange(1, 2)));

        Assert.Equal("north", JsonSerializer.Deserialize(member, EpochJson.Answers.MemberRecord)!.Name);
        Assert.Equal(new(1, 2), ServiceJson.DecodeAnswer<LedgerRange>(range));
        Assert.Throws<JsonException>(() => MemberRecord.Decode(member));
        Assert.Throws<JsonException>(() => ServiceJson.Decode<LedgerRange>(range));
        Assert.Throws<OperationRejectedException>(static () =>
            LedgerCommand.Decode("""{"$type":"erase","index":1,"later":1}"""u8)
        );
        Assert.Throws<OperationRejectedException>(static () =>
            ServiceJson.DecodeOperation<ClientCommand>("""{"$type":"remove","client":"a","later":1}"""u8)
        );
    }

    /// <summary>Adds a field to each object that has any.</summary>
    private static byte[] WithUnknown(ReadOnlySpan<byte> json) =>
        Encoding.UTF8.GetBytes(
            Encoding.UTF8.GetString(json).Replace("{\"", "{\"later\":[{}],\"", StringComparison.Ordinal)
        );

    private sealed class LaterSilos(IPbftClient inner) : DelegatingPbftClient(inner)
    {
        public int Answers { get; private set; }

        protected override async Task<BundleAnswer> OnQueryAsync(
            IPbftClient target,
            string? service,
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            var answer = await target.QueryAsync(operations, cancellationToken);
            var result = Assert.Single(answer.Results);
            Answers++;
            return new(
                [result with { Data = WithUnknown(result.Data.Span) }],
                answer.View,
                answer.Sequence,
                answer.Replicas
            );
        }
    }
}
