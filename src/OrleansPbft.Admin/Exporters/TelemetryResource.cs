using System.Reflection;
using OpenTelemetry.Resources;

namespace OrleansPbft.Admin;

/// <summary>The OpenTelemetry resource: the attributes on all traces, metrics and logs of a process.</summary>
/// <param name="ServiceName">The attribute <c>service.name</c>, unless <c>OTEL_SERVICE_NAME</c> gives another.</param>
internal sealed record TelemetryResource(string ServiceName)
{
    /// <summary>The service name of a silo that runs a local cluster.</summary>
    public const string Silo = "orleanspbft-silo";

    /// <summary>The service name of the console.</summary>
    public const string Console = "orleanspbft-client";

    /// <summary>The service name of a circle's host.</summary>
    public const string CircleHost = "orleanspbft-host";

    public const string ClusterAttribute = "pbft.cluster";

    public const string MemberAttribute = "pbft.member";

    /// <summary>The attribute <c>service.instance.id</c>. By default each process gets a new random one.</summary>
    public string InstanceId { get; init; } = Guid.NewGuid().ToString();

    /// <summary>
    /// The id of this process's only replica. Null if the process has no replica or several, in which case each span
    /// and measurement names its own replica.
    /// </summary>
    public int? Replica { get; init; }

    /// <summary>The cluster's id. Null if the cluster gets a new id at every start.</summary>
    public string? Cluster { get; init; }

    /// <summary>The name of this silo's member, which never changes; null if all replicas run in this process.</summary>
    public string? Member { get; init; }

    /// <summary>The resource of a silo, named after its member. It stays the same across restarts and epochs.</summary>
    public static TelemetryResource OfSilo(string cluster, string? member) =>
        new(member ?? Silo)
        {
            InstanceId = member is null ? cluster : $"{cluster}/{member}",
            Cluster = cluster,
            Member = member,
        };

    /// <summary>The resource for the spans of one replica of a local cluster, for example <c>replica-2</c>.</summary>
    public TelemetryResource OfReplica(int replica) =>
        this with
        {
            ServiceName = $"replica-{replica}",
            InstanceId = $"{InstanceId}/replica-{replica}",
            Replica = replica,
        };

    /// <summary>
    /// Adds all attributes to a resource. The environment variables <c>OTEL_SERVICE_NAME</c> and
    /// <c>OTEL_RESOURCE_ATTRIBUTES</c> override them, except the name of a local cluster's replica.
    /// </summary>
    internal void Describe(ResourceBuilder resource)
    {
        var version = typeof(TelemetryResource)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()
            ?.InformationalVersion.Split('+')[0];
        resource
            .Clear()
            .AddTelemetrySdk()
            .AddService(ServiceName, serviceVersion: version, serviceInstanceId: InstanceId);
        if (Replica is { } replica)
            resource.AddAttributes([new(PbftTelemetry.Replica, (long)replica)]);
        if (Cluster is { } cluster)
            resource.AddAttributes([new(ClusterAttribute, cluster)]);
        if (Member is { } member)
            resource.AddAttributes([new(MemberAttribute, member)]);
        resource.AddEnvironmentVariableDetector();
        if (Member is null && Replica is not null)
            resource.AddAttributes([new("service.name", ServiceName)]);
    }
}
