using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Node.Tests.Telemetry;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>
/// Verifying signatures on several threads gives the replica the same inputs as verifying them on one thread.
/// </summary>
[Collection(nameof(ObservedReplica))]
public sealed class ParallelVerificationTests
{
    private const int Count = 32;

    private readonly Request[] _requests;

    public ParallelVerificationTests()
    {
        Assert.SkipWhen(Environment.ProcessorCount == 1, "One processor verifies on one thread.");
        using var key = KeyPair.Create();
        var signer = new ClientSigner(LoopUnderTest.Membership.Id, key, new(new() { Cluster = new(4) }));
        _requests = [.. Enumerable.Range(1, Count).Select(n => signer.SignRequest(Make.Session(), n, [new byte[1]]))];
    }

    [Fact]
    public void Requests_that_no_client_port_has_verified_are_stepped_in_their_order()
    {
        Spoil(20);

        var backup = Verify(
            isParallel: true,
            [.. _requests.Select(request => Of(request.Envelope, IncomingEnvelope.FromClients))]
        );

        var stepped = backup.Observed.Steps.Where(static step => step.Input.Kind == InputKind.Request);
        Assert.Equal(
            _requests.Select(static request => request.Id).Where(static id => id.Number != 21),
            stepped.Select(static step => step.Input.Request.Id)
        );
        Assert.Equal(new(RejectReason.BadSignature, 1), Assert.Single(backup.Observed.Rejected));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_proposal_without_macs_has_the_same_result(bool isSpoiled)
    {
        if (isSpoiled)
            Spoil(20);
        var batch = Make.Batch(Make.Noon, _requests);
        var relayed = Of(
            LoopUnderTest.SignerOf(0).Sign(new PrePrepare(View.Initial, new(1), batch, new(0))),
            origin: 1
        );

        foreach (var isParallel in new[] { false, true })
        {
            var backup = Verify(isParallel, relayed);

            var proposal = Assert.Single(backup.Observed.Steps, static step => step.Input.Kind == InputKind.PrePrepare);
            Assert.Equal(isSpoiled, proposal.Input.PrePrepare.IsUnauthenticated);
            Assert.Equal(
                _requests.Select(static request => request.Id),
                proposal.Input.PrePrepare.Batch.Requests.Select(static request => request.Id)
            );
        }
    }

    private static IncomingEnvelope Of(ReadOnlyMemory<byte> envelope, int origin) => new(envelope, origin);

    /// <summary>
    /// Runs one iteration. In parallel mode, a verification blocks until a second thread also verifies, which proves
    /// the parallelism.
    /// </summary>
    private static LoopUnderTest Verify(bool isParallel, params IncomingEnvelope[] envelopes)
    {
        var backup = new LoopUnderTest(context =>
            context with
            {
                Replica = new(3),
                VerifiesInParallel = isParallel,
                Verifier = new EnvelopeVerifier(LoopUnderTest.Membership, context.Options, new(new()))
                {
                    VerifiesInParallel = isParallel,
                },
            }
        );
        var own = Environment.CurrentManagedThreadId;
        using var helped = new ManualResetEventSlim();
        using var signatures = new SignatureCounter(number =>
        {
            if (Environment.CurrentManagedThreadId != own)
                helped.Set();
            else if (isParallel && number == 2 * SignatureVerifier.MinParallel)
                helped.Wait(SafetyNet.Limit, TestContext.Current.CancellationToken);
        });
        foreach (var envelope in envelopes)
            backup.Loop.Deliver(envelope);

        backup.Run();

        Assert.Equal((null, isParallel), (backup.Observed.Halted, helped.IsSet));
        return backup;
    }

    private void Spoil(int index)
    {
        var envelope = _requests[index].Envelope.ToArray();
        envelope[^1] ^= 1;
        _requests[index] = new(_requests[index].Id, _requests[index].Operations, envelope);
    }
}
