using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Attacks;

/// <summary>Floods of the client ports: by a listed client at all replicas, or by a stranger at replica 0.</summary>
/// <remarks>A stranger pays as much for each connection as its victim does, and here both use the same processors.</remarks>
internal static class PortAttacks
{
    private const string Throttled = "pbft.client_port.throttled";
    private const string Rejected = "pbft.client_port.envelopes.rejected";

    private delegate Task Flood(PortFlooder port, CancellationToken stop);

    public static Attack[] All { get; } =
    [
        new PortAttack("Message/Request", "small requests, each in a new session", Throttled, static federation =>
            Send(
                Signed(federation, static (signer, _, get) =>
                    signer.SignRequest(FaultyClient.NewSession(), 1, get).Envelope
                ),
                connections: 1
            )
        ),
        new PortAttack(
            "Message/Request/connections",
            "requests beyond their sessions' windows, on 16 connections",
            Throttled,
            static federation =>
                Send(
                    Signed(federation, static (signer, _, get) =>
                        signer.SignRequest(FaultyClient.NewSession(), 1000, get).Envelope
                    ),
                    connections: 16
                )
        ),
        new PortAttack("Message/Read", "small signed reads, on 4 connections", Throttled, static federation =>
            Send(
                Signed(federation, static (signer, number, get) => signer.SignRead(number, get).Envelope),
                connections: 4
            )
        ),
        new PortAttack("Message/SessionKey", "new keys of a client", Throttled, static federation =>
            Send(Signed(federation, (_, number, _) => AnnounceKey(federation, number)), connections: 1)
        ),
        new PortAttack("Message/Request/forged", "wrong signatures", Rejected, static federation =>
            Send(
                Signed(
                    federation,
                    static (signer, _, get) =>
                        BreakSignature(signer.SignRequest(FaultyClient.NewSession(), 1, get).Envelope),
                    count: 512
                ),
                connections: 1
            )
        ),
        new PortAttack("Stranger/garbage", "bytes that are no frames", Rejected, static _ => static (port, stop) =>
                port.SendAsync(
                    [
                        [.. Enumerable.Repeat((byte)0x55, 64 << 10)],
                    ],
                    stop
                )),
        new PortAttack("Stranger/messages", "unfinished messages of 1 MiB, on 128 connections", Rejected, static _ =>
            static (port, stop) => port.BeginMessagesAsync(connections: 128, stop)
        ),
        new PortAttack("Stranger/connections", "silent connections", Evidence: null, static _ =>
            static (port, stop) => port.OpenConnectionsAsync(stop)
        ),
    ];

    public static byte[] BreakSignature(ReadOnlyMemory<byte> envelope) =>
        [.. envelope.Span[..^1], (byte)(envelope.Span[^1] ^ 1)];

    private static Flood Send(ReadOnlyMemory<byte>[] envelopes, int connections) =>
        (port, stop) => port.SendAsync(envelopes, connections, stop);

    private static ReadOnlyMemory<byte>[] Signed(
        AttackedFederation federation,
        Func<ClientSigner, int, ReadOnlyMemory<byte>[], ReadOnlyMemory<byte>> sign,
        int count = 8192
    )
    {
        var cluster = federation.Cluster;
        var signer = new ClientSigner(cluster.Membership.Id, federation.AttackerKey, new(cluster.Options));
        var get = cluster.Address([KeyValueOperation.Get("absent")], cluster.IndexOfService(KeyValueAttacks.Service));
        return [.. Enumerable.Range(1, count).Select(number => sign(signer, number, get))];
    }

    private static byte[] AnnounceKey(AttackedFederation federation, long generation)
    {
        var key = federation.AttackerKey;
        var sender = new byte[PublicKey.Bytes];
        key.PublicKey.CopyTo(sender);
        var envelope = new byte[
            EnvelopeEncoding.SignedBytes(MessageKind.Request) + EnvelopeEncoding.SessionKeyBodyBytes
        ];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(
            ref writer,
            federation.Cluster.Membership.Id,
            sender,
            EnvelopeEncoding.SessionKeyBodyBytes,
            MessageKind.SessionKey
        );
        new KeyAnnouncement(generation, key.PublicKey, To: default, Asks: true).Write(ref writer);
        new EnvelopeSigner(key, null).Sign(envelope, ref writer);
        return envelope;
    }

    /// <param name="Evidence">The metric that shows the flood at replica 0; null to count the connections that it has accepted.</param>
    private sealed record PortAttack(
        string Name,
        string Input,
        string? Evidence,
        Func<AttackedFederation, Flood> Prepare
    ) : Attack(Name, Input)
    {
        public override Task<AttackRun> PrepareAsync(AttackedFederation federation)
        {
            var flood = Prepare(federation);
            var isStranger = Name.StartsWith("Stranger/", StringComparison.Ordinal);
            var key = isStranger ? KeyPair.Create() : federation.AttackerKey;
            PortFlooder[] ports =
            [
                .. Enumerable
                    .Range(0, isStranger ? 1 : AttackedFederation.Replicas)
                    .Select(replica => new PortFlooder(federation.Cluster, replica, key)),
            ];
            return Task.FromResult<AttackRun>(async stop =>
            {
                var counted = await federation.CountAsync(Evidence ?? Rejected, () =>
                    Task.WhenAll(ports.Select(port => flood(port, stop)))
                );
                await federation.WaitUntilReadyAsync();
                return Evidence is null ? ports[0].Connections : counted;
            });
        }
    }
}
