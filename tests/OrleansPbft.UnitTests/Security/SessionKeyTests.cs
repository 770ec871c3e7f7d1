using System.Diagnostics;
using OrleansPbft.Core;

namespace OrleansPbft.Security.Tests;

/// <summary>How two parties find each other's session keys despite losses, restarts and replays.</summary>
public sealed class SessionKeyTests
{
    [Fact]
    public void Replicas_that_start_together_accept_each_others_macs()
    {
        using var cluster = new MacCluster();

        for (var from = 0; from < 4; from++)
        {
            for (var to = 0; to < 4; to++)
            {
                if (from == to)
                    continue;
                var envelope = cluster.Sign(from, to, MacCluster.StatusOf(from));
                Assert.Equal(TagType.Mac, Frame(envelope).TagType);
                Assert.Equal(RejectReason.None, cluster.Replicas[to].Receive(envelope));
            }
        }
    }

    [Fact]
    public void A_peer_whose_key_is_unknown_gets_signatures_and_is_asked_for_its_key()
    {
        using var cluster = new MacCluster(meet: false);

        var first = cluster.Replicas[0].Outgoing;
        first.Send(ReplicaSet.Empty.With(new(1)), MacCluster.StatusOf(0));
        first.Flush();

        var sent = cluster.Log.TakeLast(2).ToArray();
        Assert.Equal(
            [MessageKind.SessionKey, MessageKind.Status],
            sent.Select(static message => message.Kind).Order().Reverse()
        );
        Assert.Equal(
            TagType.Signature,
            Frame(sent.Single(static message => message.Kind == MessageKind.Status).Envelope).TagType
        );
        cluster.Deliver();
        Assert.Equal(TagType.Mac, Frame(cluster.Sign(0, 1, MacCluster.StatusOf(0))).TagType);
    }

    [Fact]
    public void Messages_of_a_restarted_replica_are_accepted_at_once()
    {
        using var cluster = new MacCluster();
        cluster.Time.Advance(TimeSpan.FromSeconds(1));

        cluster.Replicas[1].Restart();
        cluster.Deliver();

        Assert.Equal(RejectReason.None, cluster.Replicas[0].Receive(cluster.Sign(1, 0, MacCluster.StatusOf(1))));
        Assert.Equal(RejectReason.None, cluster.Replicas[1].Receive(cluster.Sign(0, 1, MacCluster.StatusOf(0))));
    }

    [Fact]
    public void A_message_under_an_unknown_key_is_dropped_and_new_keys_are_exchanged()
    {
        using var cluster = new MacCluster();
        cluster.Time.Advance(TimeSpan.FromSeconds(1));
        cluster.Replicas[1].Restart(announces: false); // the announcement at its start was lost

        var stale = cluster.Sign(0, 1, MacCluster.StatusOf(0));
        Assert.Equal(RejectReason.UnknownSessionKey, cluster.Replicas[1].Receive(stale));
        cluster.Deliver();

        Assert.Equal(RejectReason.None, cluster.Replicas[1].Receive(cluster.Sign(0, 1, MacCluster.StatusOf(0))));
        Assert.Equal(RejectReason.None, cluster.Replicas[0].Receive(cluster.Sign(1, 0, MacCluster.StatusOf(1))));
        Assert.Equal(RejectReason.UnknownSessionKey, cluster.Replicas[1].Receive(stale));
    }

    [Fact]
    public void A_replica_accepts_messages_of_its_peers_again_as_soon_as_its_duplicate_has_stopped()
    {
        using var cluster = new MacCluster();
        var original = cluster.Replicas[1];
        using (new MacNode(cluster, original.Party, cluster.Keys.Keys[1]).Restart())
        {
            cluster.Passes = sent => sent.To != original.Party;
            cluster.Deliver();
        }

        cluster.Passes = static _ => true;
        cluster.Time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(RejectReason.UnknownSessionKey, original.Receive(cluster.Sign(0, 1, MacCluster.StatusOf(0))));
        cluster.Deliver();

        Assert.Equal(RejectReason.None, original.Receive(cluster.Sign(0, 1, MacCluster.StatusOf(0))));
    }

    [Fact]
    public void A_replayed_old_key_announcement_does_not_replace_the_newer_key()
    {
        using var cluster = new MacCluster();
        var old = cluster
            .Log.First(static sent =>
                sent.Kind == MessageKind.SessionKey && sent.From == SessionParty.Of(new ReplicaId(1))
            )
            .Envelope;
        cluster.Time.Advance(TimeSpan.FromSeconds(1));
        cluster.Replicas[1].Restart();
        cluster.Deliver();
        cluster.Time.Advance(TimeSpan.FromMinutes(2)); // the key in the old announcement has expired too

        var before = cluster.Sign(0, 1, MacCluster.StatusOf(0));
        for (var i = 0; i < 3; i++)
            cluster.Replicas[0].Receive(old);
        var after = cluster.Sign(0, 1, MacCluster.StatusOf(0));

        Assert.Equal(Frame(before).ReceiverGeneration, Frame(after).ReceiverGeneration);
        Assert.Equal(RejectReason.None, cluster.Replicas[1].Receive(after));
    }

    [Theory]
    [InlineData(-3600)]
    [InlineData(3600)]
    [InlineData(-1)]
    public void A_replica_that_restarts_with_a_wrong_clock_still_gets_a_higher_generation(int seconds)
    {
        using var cluster = new MacCluster();
        var before = cluster.Replicas[1].Sessions.Generation;
        cluster.Replicas[1].Time.Offset = TimeSpan.FromSeconds(seconds);

        cluster.Replicas[1].Restart();
        cluster.Deliver();

        Assert.True(cluster.Replicas[1].Sessions.Generation > before);
        foreach (var other in new[] { 0, 2, 3 })
        {
            Assert.Equal(
                RejectReason.None,
                cluster.Replicas[other].Receive(cluster.Sign(1, other, MacCluster.StatusOf(1)))
            );
            Assert.Equal(
                RejectReason.None,
                cluster.Replicas[1].Receive(cluster.Sign(other, 1, MacCluster.StatusOf(other)))
            );
        }
    }

    [Fact]
    public void Only_the_owner_of_a_key_can_raise_its_generation()
    {
        using var cluster = new MacCluster();
        var generation = cluster.Replicas[1].Sessions.Generation;
        var forged = Announce(cluster, sender: 1, key: 2, generation: WireLimits.MaxNumber);

        Assert.Equal(RejectReason.BadSignature, cluster.Replicas[1].Receive(forged));
        Assert.Equal(RejectReason.BadSignature, cluster.Replicas[0].Receive(forged));
        Assert.Equal(generation, cluster.Replicas[1].Sessions.Generation);
    }

    [Fact]
    public void Keys_are_replaced_without_losing_messages_and_old_keys_expire()
    {
        using var cluster = new MacCluster();
        // Replica 1 shows that it knows replica 0's key.
        Assert.Equal(RejectReason.None, cluster.Replicas[0].Receive(cluster.Sign(1, 0, MacCluster.StatusOf(1))));
        var old = cluster.Sign(0, 1, MacCluster.StatusOf(0));
        cluster.Time.Advance(TimeSpan.FromMinutes(61));

        var generation = cluster.Replicas[0].Sessions.Generation;
        // Both replace their keys here, and the announcements are lost.
        Assert.Equal(RejectReason.None, cluster.Replicas[1].Receive(cluster.Sign(0, 1, MacCluster.StatusOf(0))));
        Assert.Equal(RejectReason.None, cluster.Replicas[1].Receive(old));
        Assert.True(cluster.Replicas[0].Sessions.Generation > generation);
        Assert.Contains(cluster.Log.TakeLast(8), static sent => sent.Kind == MessageKind.SessionKey);

        cluster.Time.Advance(TimeSpan.FromMinutes(2));
        Assert.Equal(RejectReason.UnknownSessionKey, cluster.Replicas[1].Receive(old));
        cluster.Deliver();
        Assert.Equal(RejectReason.None, cluster.Replicas[1].Receive(cluster.Sign(0, 1, MacCluster.StatusOf(0))));
    }

    [Fact]
    public void A_replica_uses_its_old_key_until_its_peer_knows_the_new_one()
    {
        using var cluster = new MacCluster();
        // Replica 1 shows that it knows replica 0's key.
        Assert.Equal(RejectReason.None, cluster.Replicas[0].Receive(cluster.Sign(1, 0, MacCluster.StatusOf(1))));
        var generation = cluster.Replicas[0].Sessions.Generation;
        cluster.Time.Advance(TimeSpan.FromMinutes(61));

        var envelope = cluster.Sign(0, 1, MacCluster.StatusOf(0));

        Assert.True(cluster.Replicas[0].Sessions.Generation > generation);
        Assert.Equal(generation, Frame(envelope).SenderGeneration);
    }

    [Fact]
    public void Forged_messages_cause_no_key_agreement()
    {
        using var cluster = new MacCluster();
        using var others = new MacCluster(firstSecret: 11);
        var good = cluster.Sign(0, 1, MacCluster.StatusOf(0));
        var replica = cluster.Replicas[1];
        replica.Receive(good);
        var agreements = replica.Sessions.Agreements;

        for (var i = 0; i < 50; i++)
        {
            replica.Receive(others.Sign(0, 1, MacCluster.StatusOf(0)));
            var spoiled = (byte[])good.Clone();
            spoiled[^1] ^= 1;
            replica.Receive(spoiled); // a bad MAC under known keys
            spoiled[good.Length - EnvelopeEncoding.MacBytes - 1] ^= 1;
            replica.Receive(spoiled); // under an unknown key
            replica.Receive(Announce(cluster, sender: 0, key: 3, generation: 5_000_000_000_000_000 + i));
        }

        Assert.Equal(agreements, replica.Sessions.Agreements);
        Assert.Equal(200, replica.Rejected.Count);
    }

    [Fact]
    public void A_replica_that_announces_keys_too_often_is_refused_for_a_while()
    {
        using var cluster = new MacCluster();
        var replica = cluster.Replicas[1];
        var reasons = Enumerable
            .Range(1, 100)
            .Select(i => replica.Receive(Announce(cluster, sender: 0, key: 0, generation: 5_000_000_000_000_000 + i)))
            .ToArray();

        Assert.InRange(reasons.Count(static reason => reason == RejectReason.None), 1, 10);
        Assert.Equal(RejectReason.TooManySessionKeys, reasons[^1]);
        cluster.Time.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal(
            RejectReason.None,
            replica.Receive(Announce(cluster, sender: 0, key: 0, generation: 6_000_000_000_000_000))
        );
    }

    /// <summary>
    /// A client that sees a newer session key under its own identity makes a still newer key. Two programs share a
    /// client key, and replica 0 keeps sending each program the other's session key.
    /// </summary>
    [Fact]
    public void Two_programs_with_one_client_key_do_not_make_new_session_keys_forever()
    {
        using var cluster = new MacCluster();
        var other = cluster.StartAnotherClient();
        var before = Announcements().Count();

        for (var i = 0; i < 200; i++)
        {
            var said = Announcements().Last(static sent => sent.To == SessionParty.Of(new ReplicaId(0))).Envelope;
            cluster.Client.Receive(said);
            other.Receive(said);
            cluster.Deliver();
        }

        // Four keys of each program, sent to four replicas.
        Assert.InRange(Announcements().Count() - before, 1, 2 * 4 * 4);
        Assert.Equal(RejectReason.TooManySessionKeys, cluster.Client.Rejected.Concat(other.Rejected).Last());

        IEnumerable<MacCluster.Sent> Announcements() =>
            cluster.Log.Where(static sent => sent.From.IsClient && sent.Kind == MessageKind.SessionKey);
    }

    [Fact]
    public void Keys_of_clients_are_bounded_in_number_and_rate()
    {
        using var cluster = new MacCluster(new() { MaxClients = 8, ClientKeysEachSecond = 4 });
        var replica = cluster.Replicas[1];
        var reasons = new List<RejectReason>();
        for (var i = 0; i < 60; i++)
        {
            using var key = KeyPair.Create();
            using var sessions = SessionKeys.OfClient(cluster.Membership.Id, 4, key, time: cluster.Time);
            var sink = new RecordingSink();
            sessions.Attach(sink);
            sessions.Announce();
            reasons.Add(replica.Receive(sink.Envelopes[1]));
        }

        // A burst may be five times the rate.
        Assert.Equal(20, reasons.Count(static reason => reason == RejectReason.None));
        Assert.Equal(40, reasons.Count(static reason => reason == RejectReason.TooManySessionKeys));
        Assert.InRange(replica.Sessions.Clients, 1, 8);
    }

    /// <summary>
    /// A key caches a hash instance for its next MAC, and only one thread at a time may use that instance.
    /// </summary>
    [Fact]
    public void A_key_makes_the_same_macs_for_many_threads()
    {
        var key = new SessionMacKey(new byte[32]);
        var party = SessionParty.Of(new ReplicaId(1));
        var expected = Enumerable.Range(0, 64).Select(MacOf).ToArray();

        Parallel.For(0, 4096, i => Assert.Equal(expected[i % 64], MacOf(i % 64)));

        Assert.Equal(64, expected.Distinct().Count());

        string MacOf(int i)
        {
            var mac = new byte[EnvelopeEncoding.MacBytes];
            Assert.True(key.TryCompute(party, 1, 2, new byte[i], mac));
            return Convert.ToHexString(mac);
        }
    }

    [Fact]
    public void Dropped_keys_are_zeroed_and_keys_are_never_printed()
    {
        using var cluster = new MacCluster();
        using var keyPair = KeyPair.Create();
        using var secret = System.Security.Cryptography.ECDiffieHellman.Create(
            System.Security.Cryptography.ECCurve.NamedCurves.nistP256
        );
        var own = new OwnSessionKey(7, secret, createdAt: 0);
        var party = SessionParty.Of(new ReplicaId(1));
        var pair = new PairKeys(
            cluster.Membership.Id,
            SessionParty.Of(new ReplicaId(0)),
            own,
            party,
            new(9, keyPair.PublicKey, [])
        );
        own.Add(party, 9, pair);
        Assert.True(pair.Sending.Bytes.ContainsAnyExcept((byte)0));
        Assert.True(pair.Receiving.Bytes.ContainsAnyExcept((byte)0));
        Assert.False(pair.Sending.Bytes.SequenceEqual(pair.Receiving.Bytes));
        Span<byte> mac = stackalloc byte[EnvelopeEncoding.MacBytes];
        Assert.True(pair.Sending.TryCompute(party, 7, 9, "used"u8, mac)); // the key still works before it is disposed

        own.Dispose();

        Assert.False(pair.Sending.TryCompute(party, 7, 9, "used"u8, mac)); // anybody can make MACs with a key of zeroes
        Assert.False(pair.Receiving.TryCompute(party, 7, 9, "used"u8, mac));

        Assert.False(pair.Sending.Bytes.ContainsAnyExcept((byte)0));
        Assert.False(pair.Receiving.Bytes.ContainsAnyExcept((byte)0));
        Assert.Equal(
            $"session keys of r0, generation {cluster.Replicas[0].Sessions.Generation}",
            cluster.Replicas[0].Sessions.ToString()
        );
    }

    [Fact]
    public void A_session_key_that_is_not_on_the_curve_is_refused()
    {
        using var cluster = new MacCluster();
        var envelope = Announce(
            cluster,
            sender: 0,
            key: 0,
            generation: 5_000_000_000_000_000,
            point: new(new byte[PublicKey.Bytes])
        );

        Assert.Equal(RejectReason.BadKey, cluster.Replicas[1].Receive(envelope));
    }

    [Theory]
    [InlineData(0, 0)] // no generation
    [InlineData(-1, 0)]
    [InlineData(1, 2)] // neither yes (1) nor no (0)
    public void A_malformed_announcement_is_refused(long generation, byte asks)
    {
        using var cluster = new MacCluster();

        Assert.Equal(
            RejectReason.Malformed,
            cluster.Replicas[1].Receive(Announce(cluster, sender: 0, key: 0, generation, asks: asks))
        );
    }

    [Fact]
    public void A_verifier_without_session_keys_accepts_only_signed_messages()
    {
        using var cluster = new MacCluster();
        var verifier = cluster.Keys.Verifier();
        var announcement = Announce(cluster, sender: 0, key: 0, generation: 1);
        var status = cluster.Sign(0, 1, MacCluster.StatusOf(0));
        var request = cluster.Client.Client.SignRequest(TestKeys.OpenSession, 1, [new byte[1]]);

        Assert.Equal(RejectReason.UnknownSessionKey, verifier.TryVerify(announcement, new List<Input>()));
        Assert.Equal(RejectReason.UnknownSessionKey, verifier.TryVerify(status, new List<Input>()));
        Assert.Equal(RejectReason.None, verifier.TryVerify(request.Envelope, new List<Input>()));
    }

    private static EnvelopeFrame Frame(ReadOnlyMemory<byte> envelope) => Forge.Frame(envelope.ToArray());

    private static byte[] Announce(
        MacCluster cluster,
        int sender,
        int key,
        long generation,
        PublicKey? point = null,
        byte asks = 0
    )
    {
        using var pair = KeyPair.Create();
        var body = Forge.Body(
            (ref WireWriter writer) =>
            {
                Span<byte> bytes = stackalloc byte[PublicKey.Bytes];
                (point ?? pair.PublicKey).CopyTo(bytes);
                writer.WriteInt64(generation);
                writer.WriteBytes(bytes);
                writer.WriteIdentifier(default);
                writer.WriteByte(asks);
            }
        );
        return Forge.ByReplica(cluster.Keys, MessageKind.SessionKey, body, new(sender), cluster.Keys.Keys[key]);
    }

    private sealed class RecordingSink : IEnvelopeSink
    {
        public List<byte[]> Envelopes { get; } = [];

        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
            Envelopes.Add(envelope.ToArray());

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) =>
            throw new InvalidOperationException("A client says nothing to clients.");
    }
}
