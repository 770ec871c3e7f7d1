using System.Collections.Concurrent;
using OrleansPbft.Core;
using OrleansPbft.Server.Tests.Support;

namespace OrleansPbft.Server.Tests;

/// <summary>
/// MACs in a silo: which messages have a MAC, how keys are replaced under load, and that a client's MACs decide
/// nothing.
/// </summary>
public sealed class SessionTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Votes_are_sent_with_macs_and_proposals_with_signatures()
    {
        await using var silo = await TestSilo.StartAsync(configure: TestSilo.BePatient);
        var tags = new ConcurrentDictionary<(MessageKind Kind, byte Tag), int>();
        var limits = silo.Cluster.Verifier.Limits;
        silo.Peers.OnSent = (_, _, envelope) =>
        {
            Assert.Equal(RejectReason.None, EnvelopeFrame.TryRead(envelope.Bytes, limits, out var frame));
            tags.AddOrUpdate((frame.Kind, (byte)frame.TagType), 1, static (_, count) => count + 1);
        };
        var client = silo.Connect();

        // Until two replicas know each other's keys, they sign.
        await TestSilo.Eventually(async () =>
        {
            tags.Clear();
            await client.SubmitAsync([0]);
            await silo.Converge(silo.Cluster.Options.Cluster.All);
            return TagsOfVotes().SequenceEqual([(byte)TagType.Mac]);
        });
        for (byte i = 0; i < 20; i++)
            await client.SubmitAsync([i]);

        Assert.Equal([(byte)TagType.Mac], TagsOfVotes());
        Assert.All(tags.Where(static tag => tag.Key.Kind == MessageKind.PrePrepare), static tag =>
            Assert.Equal((byte)TagType.Signature, tag.Key.Tag)
        );
        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.All(statuses, static status => Assert.Equal(0, status.Accusations));

        byte[] TagsOfVotes() =>
            [
                .. tags
                    .Keys.Where(static tag => tag.Kind is MessageKind.Prepare or MessageKind.Commit or MessageKind.Pack)
                    .Select(static tag => tag.Tag)
                    .Distinct(),
            ];
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Session_keys_are_replaced_under_load_without_disturbing_requests()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
        {
            TestSilo.BePatient(options);
            options.SessionKeyLifetime = TimeSpan.FromSeconds(1);
        });
        var keys = 0;
        silo.Peers.OnSent = (_, _, envelope) =>
        {
            if (envelope.Bytes.Span[1] == (byte)MessageKind.SessionKey)
                Interlocked.Increment(ref keys);
        };
        var client = silo.Connect();

        // Each replica replaces its keys twice.
        while (Volatile.Read(ref keys) < 24)
            Assert.Equal(ReplyStatus.Executed, (await client.SubmitAsync([1])).Reply.Status);

        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
        Assert.All(statuses, static status => Assert.Equal((0L, 0), (status.View, status.Accusations)));
    }

    /// <summary>Good MACs for any subset of the replicas, with a good signature and with a bad one.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_client_cannot_harm_the_cluster_with_bad_macs()
    {
        await using var silo = await TestSilo.StartAsync(configure: TestSilo.BePatient);
        var (client, honest) = (silo.Connect(), silo.Connect());
        for (var i = 0; i < 3; i++)
            await client.SubmitAsync([1]); // by now it shares session keys with all replicas
        var number = 100L;

        for (var subset = 0; subset < 16; subset++)
        {
            foreach (var isSignedWell in new[] { true, false })
            {
                var envelope = client
                    .Signer.SignRequest(
                        client.Session,
                        (subset * 2) + (isSignedWell ? 0 : 1) - 96 + number,
                        [new byte[] { 7 }]
                    )
                    .Envelope.ToArray();
                var macs = envelope.Length - (4 * EnvelopeEncoding.MacBytes);
                for (var i = 0; i < 4; i++)
                {
                    if ((subset >> i & 1) == 0)
                        envelope[macs + (i * EnvelopeEncoding.MacBytes)] ^= 1;
                }

                if (!isSignedWell)
                    envelope[macs - sizeof(long) - 2] ^= 1;
                for (var replica = 0; replica < 4; replica++)
                    client.SendTo(replica, envelope);
            }
        }

        for (byte i = 0; i < 10; i++)
            Assert.Equal(ReplyStatus.Executed, (await honest.SubmitAsync([i])).Reply.Status);
        // A replica takes turns among clients, so the honest requests can overtake the bad ones.
        await TestSilo.Eventually(async () =>
            (await silo.StatusOfAll()).All(static status =>
                status.Rejected.GetValueOrDefault(nameof(RejectReason.BadSignature)) >= 16
            )
        );
        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
        Assert.All(statuses, static status => Assert.Equal((0L, 0L), (status.View, status.Accusations)));
        Assert.All(statuses, static status =>
            Assert.Equal(16, status.Rejected.GetValueOrDefault(nameof(RejectReason.BadSignature)))
        );
    }
}
