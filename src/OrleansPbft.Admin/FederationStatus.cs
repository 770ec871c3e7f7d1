using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Services;

namespace OrleansPbft.Admin;

/// <summary>
/// Asks every replica of a federation for its status. Each TLS connection accepts only the key that the configuration
/// lists for that replica.
/// </summary>
internal static class FederationStatus
{
    /// <summary>The state of a replica that does not answer.</summary>
    public const string Unreachable = "Unreachable";

    private const int MaxDocumentBytes = 1 << 20;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Asks all replicas in parallel. If <paramref name="keys"/> is the client key of a member, the replicas include
    /// the details that only members may see.
    /// </summary>
    public static async Task<StatusDocument> FetchAsync(
        ClusterConfiguration configuration,
        KeyPair? keys,
        MemberDial? dial,
        CancellationToken cancellationToken
    )
    {
        var size = configuration.Membership.Cluster;
        var answers = await Task.WhenAll(
            Enumerable
                .Range(0, size.Replicas)
                .Select(i => AskAsync(configuration, new(i), keys?.Certificate, dial, cancellationToken))
        );
        if (answers.All(static answer => answer.Status is null))
        {
            throw new PbftConnectionException(
                $"No replica answers. {string.Join(' ', answers.Select(static answer => answer.Problem))} {CallErrors.DownOrCutOff}",
                mayHaveExecuted: false
            );
        }

        // This is the highest view that f + 1 replicas have reached, so at least one correct replica has. If fewer
        // answer, it is the lowest of their views.
        var views = answers
            .Where(static answer => answer.Status is not null)
            .Select(static answer => answer.Status!.View)
            .OrderDescending()
            .ToArray();
        var view = new View(views[Math.Min(size.MaxFaulty, views.Length - 1)]);
        return new(
            configuration.Membership.ClusterId.ToString(),
            N: size.Replicas,
            F: size.MaxFaulty,
            size.Quorum,
            Service: configuration.AllServices,
            view.Number,
            Primary: size.PrimaryOf(view).Index,
            Replicas: [.. answers.Select(DescribeReplica)],
            configuration.Epoch
        );

        ReplicaStatusDocument DescribeReplica((ReplicaStatusDocument? Status, string? Problem) answer, int id)
        {
            var unreachable = ReplicaStatusDocument.Without(id, Unreachable) with { HaltedBecause = answer.Problem };
            return (answer.Status ?? unreachable) with { Member = configuration.Members[id].Name };
        }
    }

    /// <summary>
    /// Parses a replica's untrusted response. Returns null if the status names another replica, or has invalid values.
    /// </summary>
    /// <exception cref="JsonException">The response is not a status document.</exception>
    internal static ReplicaStatusDocument? Read(byte[] json, ReplicaId replica) =>
        JsonSerializer.Deserialize(json, StatusJson.Default.ReplicaStatusDocument)
            is { View: >= 0 and <= WireLimits.MaxNumber } status
        && status.Id == replica.Index
        && !status.Evidence.Contains(null)
        && status.Health?.Peers.Contains(null) != true
            ? status
            : null;

    private static async Task<(ReplicaStatusDocument? Status, string? Problem)> AskAsync(
        ClusterConfiguration configuration,
        ReplicaId replica,
        X509Certificate2? certificate,
        MemberDial? dial,
        CancellationToken cancellationToken
    )
    {
        var member = configuration.Members[replica.Index];
        var name = $"replica {replica.Index} at {member.Address}";
        var tls = PinnedTls.Of(member, member.IdentityKey, name, certificate, dial);
        using var handler = tls.CreateHandler(Timeout);
        using var http = new HttpClient(handler) { Timeout = Timeout, MaxResponseContentBufferSize = MaxDocumentBytes };
        try
        {
            var json = await http.GetByteArrayAsync(
                new Uri($"https://{member.Address}/v1/replicas/{replica.Index}"),
                cancellationToken
            );
            return Read(json, replica) is { } status ? (status, null) : (null, $"{name} answers for another replica.");
        }
        catch (Exception e) when (e is not OperationCanceledException) // a faulty replica can cause any exception
        {
            return (null, tls.Describe(e));
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return (null, $"{name} did not answer within {Timeout.TotalSeconds:0} s.");
        }
    }
}
