using System.Collections.Immutable;
using OrleansPbft.Core;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// The keys of tests/vectors/messages.md: four replicas whose secrets are 1, 2, 3 ..., and a client.
/// </summary>
internal sealed class TestKeys : IDisposable
{
    public const int ClientSecret = 101;

    public static readonly ReplicaId R0 = new(0);
    public static readonly ReplicaId R1 = new(1);
    public static readonly SessionId OpenSession = new(7);

    public TestKeys(int firstSecret = 1)
    {
        Keys = [.. Enumerable.Range(firstSecret, 4).Select(KeyOf)];
        ClientKey = KeyOf(ClientSecret);
        Membership = new([.. Keys.Select(key => key.PublicKey)]);
        Client = new(Membership.Id, ClientKey, Limits);
    }

    public static ProtocolOptions Options { get; } =
        new()
        {
            Cluster = new(4),
            MaxBatchSize = 8,
            MaxBatchBytes = 8192,
            MaxOperationsPerRequest = 16,
            MaxRequestBytes = 4096,
            MaxResultBytes = 2048,
        };

    public static WireLimits Limits { get; } = new(Options);

    public ImmutableArray<KeyPair> Keys { get; }

    public KeyPair ClientKey { get; }

    public Membership Membership { get; }

    public ClientSigner Client { get; }

    public static KeyPair KeyOf(int secret)
    {
        var bytes = new byte[KeyPair.SecretBytes];
        bytes[^1] = (byte)secret;
        return KeyPair.FromSecret(bytes);
    }

    /// <summary>A verifier with an empty cache, so that every signature is really verified.</summary>
    public EnvelopeVerifier Verifier(ClientAccess? access = null) =>
        new(Membership, Options, new SignatureVerifier(new()), access);

    public ReplicaSigner Signer(ReplicaId replica, int? key = null) =>
        new(Membership.Id, replica, Keys[key ?? replica.Index]);

    public Request Request(long number = 3, params string[] operations) =>
        Client.SignRequest(
            OpenSession,
            number,
            [.. (operations.Length == 0 ? ["put a 1", ""] : operations).Select(Bytes)]
        );

    public static PrePrepare Proposal(params Request[] requests) =>
        new(new(0), new(5), BatchEncoding.Encode(new(1_700_000_000_000_000), [.. requests]), R0);

    public Reply Reply(long number = 3, int results = 9, ReplicaId sender = default, long keyGeneration = 0) =>
        new(new(2), new(Client.Client, OpenSession, number), new(5), ReplyStatus.Executed, new byte[results], sender)
        {
            KeyGeneration = keyGeneration,
        };

    public ReadReply ReadReply(long number = 3, int results = 9, ReplicaId sender = default, long keyGeneration = 0) =>
        new(new(2), Client.Client, number, new(5), new(6), ReadStatus.Answered, new byte[results], sender)
        {
            KeyGeneration = keyGeneration,
        };

    public static ReadOnlyMemory<byte> Bytes(string text) => System.Text.Encoding.UTF8.GetBytes(text);

    public void Dispose()
    {
        foreach (var key in Keys)
            key.Dispose();
        ClientKey.Dispose();
    }
}
