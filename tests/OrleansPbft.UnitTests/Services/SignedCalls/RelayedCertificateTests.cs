using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

/// <summary>An answer carries only the certificates that its client lacks.</summary>
public sealed class RelayedCertificateTests : IDisposable
{
    private readonly RelayUnderTest _relay = new();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _relay.Dispose();

    [Fact]
    public async Task A_client_gets_each_certificate_once_and_keeps_complete_receipts()
    {
        var founded = _relay.File;
        var relay = new CountingRelay(ServerClient.RelayOf(_relay, Task.CompletedTask));
        var user = new SigningClient(_relay.Key, new(founded), relay, _relay);

        foreach (var epochs in new[] { 2, 0, 1, 0 })
        {
            _relay.File = _relay.File.After(epochs);
            var call = user.WithReceipt();
            await call.GetGrain<IWallet>(Zoe).Deposit();

            Assert.Equal(epochs, relay.Certificates);
            var kept = $"{await call.GetReceiptAsync(Cancelled)}";
            Assert.Equal(_relay.File.Current.Epoch, Receipt.Verify(kept, new(founded)).Epoch);
        }
    }

    [Fact]
    public async Task Senders_who_share_the_receipt_of_a_token_each_get_the_certificates_that_they_lack()
    {
        _relay.File = _relay.File.After(epochs: 3);
        var maySign = new TaskCompletionSource();
        var relay = ServerClient.RelayOf(_relay, maySign.Task);
        var token = _relay.Sign(Deposit);

        var answers = Task.WhenAll(
            new[] { 3, 0, 1, -1, long.MaxValue }.Select(epoch => relay.SendAsync(token, epoch, Cancelled))
        );
        maySign.SetResult();

        Assert.Equal([0, 3, 2, 3, 0], (await answers).Select(CountCertificates));
    }

    private static int CountCertificates(string answer) => Receipt.Parse(answer).Checkpoint.Epochs.Length;

    private sealed class CountingRelay(ICallRelay honest) : ICallRelay
    {
        /// <summary>How many the last answer had.</summary>
        public int Certificates { get; private set; }

        public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) => honest.GetIdAsync(cancellationToken);

        public async Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken)
        {
            var answer = await honest.SendAsync(token, knownEpoch, cancellationToken);
            Certificates = CountCertificates(answer);
            return answer;
        }
    }
}
