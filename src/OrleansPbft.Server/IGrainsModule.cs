namespace OrleansPbft.Server;

/// <summary>The server's interface to the assembly that hosts replicated grains.</summary>
/// <remarks>
/// The implementation is loaded by name, which works because a silo cannot be trimmed. A module initializer would run
/// only after other code had loaded the assembly, and a search would be a plug-in API for one plug-in.
/// </remarks>
internal interface IGrainsModule
{
    /// <summary>Null in a program that refers to this project alone, as <c>silo</c> does. The package has both assemblies.</summary>
    static IGrainsModule? Deployed { get; } =
        Type.GetType("OrleansPbft.Server.GrainsModule, OrleansPbft.Server.ReplicatedGrains") is { } module
            ? (IGrainsModule?)Activator.CreateInstance(module)
            : null;

    /// <summary>The most heap that the grains' decoded states and their running call use.</summary>
    long HeapBytes { get; }

    /// <summary>Adds to the container of a silo that has replicas.</summary>
    void AddServices(IServiceCollection services);

    /// <summary>Adds to the container of the web server, which may differ from that of the silo.</summary>
    void AddHttpApi(IServiceCollection server);

    void MapHttpApi(IEndpointRouteBuilder api);

    /// <summary>Makes the OpenAPI document of only the program's grains, without a server; null if there are none.</summary>
    Task<string?> DescribeGrainsAsync(IServiceProvider silo);

    /// <summary>Finds the grains' service; null if the program has no replicated grains.</summary>
    ServiceRegistration? FindService(IServiceProvider silo);

    /// <summary>Lists the problems of the program's replicated grain classes.</summary>
    IEnumerable<string> FindProblems(IServiceProvider silo);

    /// <summary>Tells a new service its cluster, if it is that of the grains.</summary>
    /// <param name="clients">The clients that may use the cluster; null if all may.</param>
    void Configure(IReplicatedService service, EpochContext cluster, IClientList? clients, RemovalConsent removals);

    /// <summary>Identifies the code of the grains; null if they are not among the services.</summary>
    ProgramIdentity? Identify(IServiceProvider silo, IReplicatedService[] services);

    IGrainImport CreateImport(IServiceProvider silo, ReplicatedState empty, OrderedStore store, string? defaultDomain);
}

/// <summary>In the host of a rehearsal, the application's own container, which has the grains and what they inject.</summary>
internal sealed record RehearsedProgram(IServiceProvider Services);
