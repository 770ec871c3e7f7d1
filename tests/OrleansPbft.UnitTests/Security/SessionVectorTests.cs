using System.Security.Cryptography;
using OrleansPbft.Core;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// Checks the vectors of tests/vectors/messages.md for session keys and MACs. Another program made them.
/// </summary>
public sealed class SessionVectorTests : IDisposable
{
    private static readonly Dictionary<string, string> Values = WireFormatVectorTests.Blocks("mac-values").Single();

    private readonly TestKeys _cluster = new();
    private readonly SessionKeys _receiver;
    private readonly EnvelopeVerifier _verifier;

    public SessionVectorTests()
    {
        _receiver = new(
            _cluster.Membership.Id,
            4,
            SessionParty.Of(new ReplicaId(1)),
            _cluster.Keys[1],
            options: null,
            time: null,
            Secret(302),
            generation: 2000
        );
        _verifier = new(_cluster.Membership, MacCluster.Options, new(new()), sessions: _receiver);
        foreach (var vector in Vectors().Take(2))
            Assert.Equal(
                RejectReason.None,
                _verifier.TryVerify(Convert.FromHexString(vector["envelope"]), new List<Input>())
            );
    }

    public static TheoryData<string> Names => [.. Vectors().Select(static vector => vector["name"])];

    [Theory, MemberData(nameof(Names))]
    public void A_documented_test_vector_opens_as_described(string name)
    {
        var vector = Vectors().Single(block => block["name"] == name);
        var envelope = Convert.FromHexString(vector["envelope"]);
        var inputs = new List<Input>();
        var macs = _receiver.Agreements;

        var reason = _verifier.TryVerify(envelope, inputs);

        Assert.Equal(vector.GetValueOrDefault("rejected as", nameof(RejectReason.None)), reason.ToString());
        if (reason != RejectReason.None)
            return;
        Assert.Equal(vector["decodes as"], inputs.Count == 0 ? "nothing" : string.Join("; ", inputs));
        var frame = Forge.Frame(envelope);
        if (vector.TryGetValue("signing hash", out var hash))
            Assert.Equal(hash, SigningHash.OfEnvelope(frame.Signed.Span).ToHex());
        if (frame.TagType != TagType.SignatureAndMacs)
            return;
        Assert.True(
            _receiver.VerifyAuthenticator(frame, SigningHash.OfEnvelope(frame.Signed.Span), _cluster.Client.Client)
        );
        Assert.Equal(macs + 1, _receiver.Agreements);
    }

    [Theory]
    [InlineData(301, 1000, "replica 0", 302, 2000, "replica 1")]
    [InlineData(303, 3000, "the client", 302, 2000, "replica 1")]
    public void The_derived_keys_match_the_documentation(
        int firstSecret,
        long firstGeneration,
        string first,
        int secondSecret,
        long secondGeneration,
        string second
    )
    {
        using var one = new OwnSessionKey(firstGeneration, Secret(firstSecret), 0);
        using var two = new OwnSessionKey(secondGeneration, Secret(secondSecret), 0);
        Assert.Equal(Values[$"session key of {first}"], one.PublicKey.ToString());
        Assert.Equal(Values[$"session key of {second}"], two.PublicKey.ToString());

        var ofOne = new PairKeys(
            _cluster.Membership.Id,
            PartyOf(first),
            one,
            PartyOf(second),
            new(secondGeneration, two.PublicKey, [])
        );
        var ofTwo = new PairKeys(
            _cluster.Membership.Id,
            PartyOf(second),
            two,
            PartyOf(first),
            new(firstGeneration, one.PublicKey, [])
        );

        Assert.Equal(Values[$"key from {first} to {second}"], Convert.ToHexStringLower(ofOne.Sending.Bytes));
        Assert.Equal(Values[$"key from {second} to {first}"], Convert.ToHexStringLower(ofOne.Receiving.Bytes));
        Assert.Equal(Convert.ToHexString(ofOne.Sending.Bytes), Convert.ToHexString(ofTwo.Receiving.Bytes));
        Assert.Equal(Convert.ToHexString(ofOne.Receiving.Bytes), Convert.ToHexString(ofTwo.Sending.Bytes));
    }

    public void Dispose()
    {
        _receiver.Dispose();
        _cluster.Dispose();
    }

    private static IEnumerable<Dictionary<string, string>> Vectors() => WireFormatVectorTests.Blocks("mac-vector");

    private static ECDiffieHellman Secret(int secret) =>
        ECDiffieHellman.Create(
            new ECParameters
            {
                Curve = ECCurve.NamedCurves.nistP256,
                D = [.. new byte[30], (byte)(secret >> 8), (byte)secret],
            }
        );

    private SessionParty PartyOf(string name) =>
        name == "the client" ? SessionParty.Of(_cluster.Client.Client) : SessionParty.Of(new ReplicaId(name[^1] - '0'));
}
