using OrleansPbft.Client;
using OrleansPbft.Simulator.Grains;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

/// <summary>A signer cannot mislead an outsider with a true receipt.</summary>
public sealed class SignedReceiptTests : IDisposable
{
    private readonly RelayUnderTest _relay = new();

    public void Dispose() => _relay.Dispose();

    [Fact]
    public void A_receipt_names_the_signer_and_the_signed_call()
    {
        var proven = Verify(_relay.Sign(WalletCall(Zoe, nameof(IWallet.Collect), "a"), id: "id"));

        var call = proven.Entry.Call!.SignedCall!;
        Assert.Equal(
            (_relay.User.Id, "id", "Wallet", Zoe, "Collect", """{"member":"a"}"""),
            (call.Signer, call.Id, call.Grain, call.Key, call.Method, $"{call.Arguments}")
        );
        Assert.Contains(
            $"the key {call.Signer}, through the relay {IdOf(Web)}, called",
            $"{proven}",
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("Deposit", "new", 60, SignedCallStatus.Returned, ExecutionStatus.Done)]
    [InlineData("Seize", "new", 60, SignedCallStatus.Failed, ExecutionStatus.Rejected)]
    [InlineData("Deposit", "new", 0, SignedCallStatus.Expired, ExecutionStatus.Rejected)]
    [InlineData("Withdraw", "spent", 60, SignedCallStatus.Conflict, ExecutionStatus.Rejected)]
    [InlineData("Deposit", "new", 3600, null, ExecutionStatus.Rejected)]
    public void Only_a_call_that_has_returned_has_the_status_Done(
        string method,
        string id,
        int seconds,
        SignedCallStatus? outcome,
        ExecutionStatus status
    )
    {
        _relay.Submit(_relay.Sign(Deposit, id: "spent"));

        var call = Verify(_relay.Sign(WalletCall(Zoe, method), id, seconds: seconds)).Entry.Call!;

        Assert.Equal((outcome, status), (call.SignedCall?.Status, call.Result.Status));
    }

    [Theory]
    [InlineData("Deposit")]
    [InlineData("Seize")]
    public void A_repetition_has_the_time_and_the_result_of_the_first_run(string method)
    {
        var token = _relay.Sign(WalletCall(Zoe, method), id: "a");
        var first = Verify(token).Entry;
        Assert.False(first.Call!.SignedCall!.IsRepetition);
        _relay.Cluster.Wait(TimeSpan.FromHours(1));

        foreach (
            var again in new[] { token, NegateS(token), _relay.Sign(WalletCall(Zoe, method), id: "a") }.Select(Verify)
        )
        {
            var call = again.Entry.Call!;
            Assert.Equal(
                (true, first.Time, first.Call.ResultText),
                (call.SignedCall!.IsRepetition, call.SignedCall.Time, call.ResultText)
            );
            Assert.Equal($"a repetition of {first.Call.OperationText}", call.OperationText);
            Assert.Contains($"its result from {first.TimeText}", $"{again}", StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_history_query_must_be_signed_as_a_read()
    {
        var proven = Verify(_relay.Sign(GrainCall.ReadHistory(nameof(Wallet), Zoe, new())));

        Assert.Null(proven.History);
        Assert.Contains("must be signed as a read", proven.Entry.Call!.ResultText, StringComparison.Ordinal);
    }

    [Fact]
    public void A_value_cannot_pass_for_the_time_of_a_repetition()
    {
        var outcome = SignedOutcome.Returned("""{"a":1,"ranAt":5}"""u8);

        Assert.Null(SignedOutcome.Read(outcome).RanAt);
        Assert.Equal(7, SignedOutcome.Read(SignedOutcome.Repeated(outcome, new(7))).RanAt?.Microseconds);
    }

    private VerifiedReceipt Verify(string token) => Receipt.Verify(_relay.Prove(token), new(_relay.File));
}
