using OrleansPbft.Core;

namespace OrleansPbft.Security.Tests;

/// <summary>A client's MACs beside its signature save time and change nothing else.</summary>
public sealed class AuthenticatorTests : IDisposable
{
    private readonly MacCluster _cluster = new();

    /// <summary>
    /// For a request on its own, only the signature counts. Whatever a client does with its MACs, all replicas agree
    /// about it.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_request_sent_on_its_own_is_judged_by_its_signature_alone(bool isSignedWell)
    {
        var good = Request();
        for (var subset = 0; subset < 16; subset++)
        {
            var envelope = Spoil(good, subset, spoilSignature: !isSignedWell);
            foreach (var replica in _cluster.Replicas)
            {
                Assert.Equal(isSignedWell ? RejectReason.None : RejectReason.BadSignature, replica.Receive(envelope));
                Assert.Equal(
                    isSignedWell ? RejectReason.None : RejectReason.BadSignature,
                    replica.Verifier.TryVerifyOfClient(envelope, out _, out _)
                );
            }
        }
    }

    [Fact]
    public void A_proposed_request_with_a_good_mac_needs_no_signature_check()
    {
        var replica = _cluster.Replicas[1];
        var known = replica.Signatures.Signatures.Count;

        Assert.Equal(RejectReason.None, replica.Receive(Propose(Request())));

        Assert.Equal(known + 1, replica.Signatures.Signatures.Count); // the primary's signature
        Assert.False(replica.Inputs[^1].PrePrepare.IsUnauthenticated);
    }

    /// <summary>
    /// The big MAC attack: a good signature, and good MACs for any subset of the replicas. It only costs time.
    /// </summary>
    [Fact]
    public void Bad_macs_under_a_good_signature_change_nothing()
    {
        for (var subset = 0; subset < 16; subset++)
        {
            var proposal = Propose(Spoil(Request(), subset, spoilSignature: false));
            foreach (var replica in _cluster.Replicas)
            {
                Assert.Equal(RejectReason.None, replica.Receive(proposal));
                Assert.False(replica.Inputs[^1].PrePrepare.IsUnauthenticated);
            }
        }
    }

    /// <summary>
    /// Only a faulty primary proposes a request with a bad signature. Replicas whose MAC is also bad keep the proposal
    /// without voting. For the other replicas, the MAC proves that the client sent the request.
    /// </summary>
    [Fact]
    public void A_proposed_request_is_unauthenticated_where_its_signature_and_mac_are_both_bad()
    {
        for (var subset = 0; subset < 16; subset++)
        {
            var proposal = Propose(Spoil(Request(), subset, spoilSignature: true));
            for (var i = 0; i < 4; i++)
            {
                Assert.Equal(RejectReason.None, _cluster.Replicas[i].Receive(proposal));
                Assert.Equal((subset >> i & 1) == 0, _cluster.Replicas[i].Inputs[^1].PrePrepare.IsUnauthenticated);
            }
        }
    }

    [Fact]
    public void No_request_of_a_proposal_is_verified_after_the_first_bad_signature()
    {
        var requests = Enumerable.Repeat(BatchOf(Spoil(Request(), subset: 0, spoilSignature: true)).Requests[0], 3);
        var batch = BatchEncoding.Encode(new(1), [.. requests]);
        var proposal = _cluster.Keys.Signer(new(0)).Sign(new PrePrepare(View.Initial, new(1), batch, new(0)));
        var before = SignatureVerifier.DoneByThisThread;

        Assert.Equal(RejectReason.None, _cluster.Replicas[1].Receive(proposal));

        Assert.Equal(before + 2, SignatureVerifier.DoneByThisThread); // the primary's signature, and one request's
        Assert.True(_cluster.Replicas[1].Inputs[^1].PrePrepare.IsUnauthenticated);
    }

    [Fact]
    public void A_cluster_with_macs_accepts_a_fetched_batch_by_its_digest()
    {
        var batch = BatchOf(Spoil(Request(), subset: 0, spoilSignature: true));
        var envelope = _cluster.Keys.Signer(new(2)).Sign(new FetchedBatch(new(5), batch, new(2)));

        Assert.Equal(RejectReason.None, _cluster.Replicas[1].Receive(envelope));
        Assert.Equal(batch.Digest, _cluster.Replicas[1].Inputs[^1].Batch.Batch.Digest);
        envelope[^1] ^= 1;
        Assert.Equal(RejectReason.DigestMismatch, _cluster.Replicas[1].Receive(envelope));
    }

    /// <summary>
    /// Each replica shares a different key with the client. So it can make the client's MAC for itself, but not for
    /// another replica.
    /// </summary>
    [Fact]
    public void A_replica_cannot_forge_a_clients_mac_for_another_replica()
    {
        var forged = Spoil(Request(), subset: 15, spoilSignature: true);
        var body = Forge.Frame(forged);
        forged[body.Signed.Length - 1] ^= 1; // an operation that the client did not ask for

        Assert.Equal(RejectReason.None, _cluster.Replicas[1].Receive(Propose(forged)));
        Assert.True(_cluster.Replicas[1].Inputs[^1].PrePrepare.IsUnauthenticated);
        Assert.Equal(RejectReason.BadSignature, _cluster.Replicas[1].Receive(forged));
    }

    [Fact]
    public void A_mac_made_for_one_replica_is_invalid_for_another()
    {
        var request = Request();
        var frame = Forge.Frame(request);
        var macs = request.Length - (4 * EnvelopeEncoding.MacBytes);
        // Copies the first replica's MAC over the second's.
        frame.Macs.Span[..EnvelopeEncoding.MacBytes].CopyTo(request.AsSpan(macs + EnvelopeEncoding.MacBytes));
        request[frame.Signed.Length + 1] ^= 1; // and spoils the signature

        _cluster.Replicas[1].Receive(Propose(request));

        Assert.True(_cluster.Replicas[1].Inputs[^1].PrePrepare.IsUnauthenticated);
    }

    [Fact]
    public void A_replica_without_a_session_checks_the_signature_and_asks_for_a_key()
    {
        var replica = _cluster.Replicas[1].Restart();
        _cluster.Deliver();
        var before = _cluster.Log.Count;

        Assert.Equal(RejectReason.None, replica.Receive(Propose(Request())));

        Assert.False(replica.Inputs[^1].PrePrepare.IsUnauthenticated);
        var asked = Assert.Single(_cluster.Log.Skip(before));
        Assert.Equal((MessageKind.SessionKey, _cluster.Client.Party), (asked.Kind, asked.To));
        _cluster.Deliver();
        var known = replica.Signatures.Signatures.Count;
        replica.Receive(Propose(Request(2)));
        Assert.Equal(known + 1, replica.Signatures.Signatures.Count);
    }

    [Fact]
    public void A_read_needs_a_good_mac_or_a_good_signature()
    {
        var read = _cluster.Client.Client.SignRead(5, [TestKeys.Bytes("get a")]).Envelope.ToArray();
        var replica = _cluster.Replicas[1];
        var known = replica.Signatures.Signatures.Count;

        Assert.Equal(RejectReason.None, replica.Receive(read));
        Assert.Equal(known, replica.Signatures.Signatures.Count);
        Assert.Equal(RejectReason.None, replica.Receive(Spoil(read, subset: 0, spoilSignature: false)));
        Assert.Equal(RejectReason.BadSignature, replica.Receive(Spoil(read, subset: 0, spoilSignature: true)));
    }

    [Fact]
    public void A_request_without_macs_is_accepted()
    {
        Assert.Equal(RejectReason.None, _cluster.Replicas[1].Receive(_cluster.Keys.Request().Envelope));
        Assert.Equal(
            RejectReason.None,
            _cluster.Replicas[1].Receive(Propose(_cluster.Keys.Request().Envelope.ToArray()))
        );
    }

    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public void An_authenticator_has_one_mac_for_each_replica(int replicas)
    {
        var request = Request();
        var frame = Forge.Frame(request);
        var count = request.Length - (4 * EnvelopeEncoding.MacBytes) - 1;
        byte[] wrong = [.. request.AsSpan(0, count), (byte)replicas, .. new byte[replicas * EnvelopeEncoding.MacBytes]];

        Assert.Equal(TagType.SignatureAndMacs, frame.TagType);
        Assert.Equal(RejectReason.Malformed, _cluster.Replicas[1].Receive(wrong));
        Assert.Equal(RejectReason.Truncated, _cluster.Replicas[1].Receive(wrong.AsMemory(0, wrong.Length - 1)));
    }

    [Fact]
    public void Requests_are_accepted_while_and_after_a_client_replaces_its_keys()
    {
        _cluster.Time.Advance(TimeSpan.FromMinutes(61));
        var replica = _cluster.Replicas[1];

        // The client's new key is still on its way.
        Assert.Equal(RejectReason.None, replica.Receive(Propose(Request())));
        _cluster.Deliver();
        var known = replica.Signatures.Signatures.Count;
        Assert.Equal(RejectReason.None, replica.Receive(Propose(Request(2))));
        Assert.Equal(known + 1, replica.Signatures.Signatures.Count);
    }

    public void Dispose() => _cluster.Dispose();

    private static Batch BatchOf(byte[] request)
    {
        var id = new RequestId(new(1), new(7), 1);
        return BatchEncoding.Encode(new(1_700_000_000_000_000), [new(id, [], request)]);
    }

    /// <summary>
    /// The request with good MACs for a subset of the replicas only, and perhaps with a damaged signature.
    /// </summary>
    private static byte[] Spoil(byte[] request, int subset, bool spoilSignature)
    {
        var spoiled = (byte[])request.Clone();
        var macs = spoiled.Length - (4 * EnvelopeEncoding.MacBytes);
        for (var i = 0; i < 4; i++)
        {
            if ((subset >> i & 1) == 0)
                spoiled[macs + (i * EnvelopeEncoding.MacBytes)] ^= 1;
        }

        if (spoilSignature)
            spoiled[macs - sizeof(long) - 1 - 1] ^= 1; // the last byte of the signature
        return spoiled;
    }

    private byte[] Request(long number = 1) =>
        _cluster
            .Client.Client.SignRequest(TestKeys.OpenSession, number, [TestKeys.Bytes("put a 1")])
            .Envelope.ToArray();

    private byte[] Propose(byte[] request) =>
        _cluster.Keys.Signer(new(0)).Sign(new PrePrepare(new(0), new(5), BatchOf(request), new(0)));
}
