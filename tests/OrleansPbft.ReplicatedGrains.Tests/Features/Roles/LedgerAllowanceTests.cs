using OrleansPbft.Client;
using OrleansPbft.Services;
using static OrleansPbft.ReplicatedGrains.Tests.LedgerTests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A client without rights cannot displace the entries of others from the ledger.</summary>
public sealed class LedgerAllowanceTests
{
    private static readonly ClientId Stranger = new(2);
    private static readonly GrainCall Read = ExecutedGrains.CallOf<Deed>(nameof(IDeed.Owner));

    private readonly ExecutedGrains _grains = new(typeof(Deed));

    [Theory]
    [InlineData("malformed")]
    [InlineData("refused")]
    [InlineData("unknown answer")]
    [InlineData("built-in read")]
    [InlineData("idle poll")]
    [InlineData("read")]
    [InlineData("new id")]
    [InlineData("repeated id")]
    public void Calls_that_change_nothing_stop_at_the_allowance_whichever_keys_sign_them(string kind)
    {
        var write = _grains.Call(Assign("ann")).LedgerIndex!.Value;
        var idle = ExecutedGrains.CallOf<Deed>(nameof(IDeed.Idle));

        for (var key = 10u; key < 14; key++)
        {
            foreach (var request in Enumerable.Range(0, 200).Select(OperationOf).Chunk(kind == "idle poll" ? 1 : 200))
                _grains.Submit(new(key), request);
        }

        Assert.InRange(_grains.Ledger.Size, _grains.Ledger.Retention / 5, _grains.Ledger.Retention / 3);
        Assert.True(HasBody(write));

        byte[] OperationOf(int number) =>
            kind switch
            {
                "malformed" => [],
                "refused" => GrainCall.RemoveRoles($"{Stranger}").Encode(),
                "unknown answer" => GrainCall
                    .Answer(Guid.Empty, new MemberAnswer("member", OutboxStatus.Answered, new('x', 1000)), [])
                    .Encode(),
                "built-in read" => GrainCall.WhoAmI.Encode(),
                "idle poll" => GrainCall.Remind.Encode(),
                "read" => Read.Encode(),
                "new id" => (idle with { Id = $"{number}" }).Encode(),
                _ => (idle with { Id = "again" }).Encode(),
            };
    }

    [Fact]
    public void Changes_and_named_clients_have_entries_when_the_allowance_is_used_up()
    {
        var named = new ClientId(3);
        _grains.Call(GrainCall.SetRoles($"{named}", "ann", []));
        _grains.Call(Assign(new('x', 2000)));
        Flood();
        var next = _grains.Ledger.Range.Count;

        var note = ExecutedGrains.CallOf<Deed>(nameof(IDeed.Note), "note").Encode();
        var results = _grains.Submit(Stranger, Read.Encode(), note, Read.Encode(), note);

        Assert.Equal([null, next, null, next + 1], results.Select(static result => result.LedgerIndex));
        Assert.All(results, static result => Assert.Equal(ExecutionStatus.Done, result.Status));
        Assert.Equal(next + 2, _grains.Call(Read, named).LedgerIndex);
    }

    [Fact]
    public void Writes_refill_the_allowance_and_keep_about_half_of_the_retention()
    {
        var written = 0L;
        do
        {
            _grains.Call(Assign(new('x', 4000)));
            written += 4200;
            Assert.NotNull(_grains.Call(GrainCall.WhoAmI, Stranger).LedgerIndex);
            Flood();
        } while (HasBody(0));

        Assert.InRange((double)written / _grains.Ledger.Retention, 0.48, 0.55);
    }

    [Fact]
    public void A_restart_does_not_refill_the_allowance()
    {
        Flood();

        Assert.True(_grains.Ledger.Restore(_grains.Ledger.State));

        Assert.Null(_grains.Call(GrainCall.WhoAmI, Stranger).LedgerIndex);
    }

    [Fact]
    public void A_poll_cannot_be_padded() =>
        Assert.Equal(
            ExecutionStatus.Rejected,
            _grains.Submit(Stranger, [(byte[])[.. GrainCall.Remind.Encode(), .. " "u8]])[0].Status
        );

    [Fact]
    public void A_poll_has_only_one_encoding() =>
        Assert.Equal(
            ExecutionStatus.Rejected,
            _grains.Submit(Stranger, """{"key":"","grain":"","call":"Remind","args":[]}"""u8.ToArray())[0].Status
        );

    private static GrainCall Assign(string owner) => ExecutedGrains.CallOf<Deed>(nameof(IDeed.Assign), owner);

    private void Flood() =>
        Assert.Null(_grains.Submit(Stranger, Enumerable.Repeat(GrainCall.WhoAmI.Encode(), 200))[^1].LedgerIndex);

    private bool HasBody(long index) =>
        index >= _grains.Ledger.Range.First
        && EntryPart.Read(_grains.Ledger.Inspect(new ReadEntry(index, 0).Encode())).BodyBytes > 0;
}
