using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>Identity keys, certificates and free loopback ports of a federation of four <see cref="TestMembers"/>.</summary>
internal sealed class LinkedCluster : IDisposable
{
    private readonly List<IDisposable> _owned = [];

    public LinkedCluster()
    {
        Addresses = FreeAddresses(4);
        using var small = new SignedReplicas();
        File = TestMembers.Found(options: small.Options, addresses: Addresses);
        Replicas = new(File.Current);
        _owned.Add(Replicas);
        Keys = [.. File.Current.Members.Select(static member => TestMembers.PairOf(member.IdentityKey))];
    }

    public ClusterFile File { get; }

    public SignedReplicas Replicas { get; }

    public Membership Membership => Replicas.Cluster.Membership;

    public ImmutableArray<KeyPair> Keys { get; }

    public ImmutableArray<ReplicaAddress> Addresses { get; set; }

    public static ImmutableArray<ReplicaAddress> FreeAddresses(int count) =>
        [
            .. Enumerable
                .Range(TestPorts.Reserve(count), count)
                .Select(static port => new ReplicaAddress("127.0.0.1", port)),
        ];

    /// <summary>The identity of a silo.</summary>
    /// <param name="replica">Its replica.</param>
    /// <param name="keys">Its key; the replica's own key if not given.</param>
    /// <param name="membership">The silo's cluster and epoch; by default the first epoch of this cluster.</param>
    public LinkIdentity IdentityOf(int replica, KeyPair? keys = null, Membership? membership = null)
    {
        var certificate = TlsCertificate.Create(keys ?? Keys[replica]);
        _owned.Add(certificate);
        return new(new(replica), membership ?? Membership, Addresses, certificate, new WireLimits(Replicas.Options));
    }

    public void Dispose()
    {
        foreach (var owned in _owned)
            owned.Dispose();
    }
}

internal static class LinkIdentities
{
    /// <summary>Returns the identity with an unreachable address for <paramref name="peer"/>.</summary>
    public static LinkIdentity Without(this LinkIdentity self, int peer) =>
        self with
        {
            Addresses = self.Addresses.SetItem(peer, self.Addresses[^1]),
        };
}
