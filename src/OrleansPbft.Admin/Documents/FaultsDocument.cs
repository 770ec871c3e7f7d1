namespace OrleansPbft.Admin;

/// <summary>The JSON of <c>GET /v1/faults</c>: which replicas have injected faults.</summary>
/// <param name="Faulty">How many replicas have injected faults.</param>
/// <param name="Tolerated">The number f of faulty replicas that the cluster tolerates.</param>
/// <param name="Warning">A warning to display if more than f replicas are faulty. Otherwise null.</param>
/// <param name="Replicas">The replicas in the order of their ids.</param>
/// <param name="Modes">The faults that can be injected, in the notation that an operator types.</param>
[Experimental("PBFT902")]
public sealed record FaultsDocument(
    int Faulty,
    int Tolerated,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Warning,
    FaultDocument[] Replicas,
    string[] Modes
)
{
    /// <summary>The HTTP path of this document.</summary>
    public const string Path = "/v1/faults";

    /// <summary>Asks a silo which replicas have injected faults.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>The injected fault of each replica, and the available faults.</returns>
    /// <exception cref="PbftRefusedException">Fault injection is disabled, or the caller is not the silo's operator.</exception>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 10 s, or its response is not the expected JSON document.
    /// </exception>
    public static Task<FaultsDocument> FetchAsync(Uri endpoint, CancellationToken cancellationToken = default) =>
        SiloHttp.GetAsync(endpoint, Path, FaultJson.Default.FaultsDocument, cancellationToken);
}

/// <summary>The JSON of <c>GET /v1/replicas/{id}/fault</c>: one replica's injected fault.</summary>
/// <param name="Replica">The replica's id.</param>
/// <param name="Mode">The injected fault, such as <c>lie</c> or <c>drop:0.3</c>. Null if the replica has none.</param>
/// <param name="Acts">How many times the replica has misbehaved since the fault was injected.</param>
[Experimental("PBFT902")]
public sealed record FaultDocument(
    int Replica,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Mode,
    long Acts
)
{
    internal static FaultDocument None(int replica) => new(replica, Mode: null, Acts: 0);
}

/// <summary>The body of <c>POST /v1/replicas/{id}/fault</c>.</summary>
/// <param name="Mode">
/// The fault, such as <c>lie</c>, <c>drop:0.3</c>, or <c>censor:</c> with a client's id in 32 hexadecimal digits.
/// </param>
[Experimental("PBFT902")]
public sealed record FaultRequest(string Mode);

/// <summary>The JSON that answers <c>POST</c> and <c>DELETE /v1/replicas/{id}/fault</c>: the faults after the change.</summary>
/// <param name="Replica">The replica's id.</param>
/// <param name="Mode">The replica's injected fault after the change. Null if the fault was cleared.</param>
/// <param name="Faulty">How many replicas have injected faults now.</param>
/// <param name="Tolerated">The number f of faulty replicas that the cluster tolerates.</param>
/// <param name="Warning">A warning to display if more than f replicas are faulty. Otherwise null.</param>
[Experimental("PBFT902")]
public sealed record FaultAnswer(
    int Replica,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Mode,
    int Faulty,
    int Tolerated,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Warning
)
{
    /// <summary>Injects a fault into a replica, or clears it.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="replica">The replica's id.</param>
    /// <param name="mode">The fault to inject, as in <see cref="FaultRequest.Mode"/>. Null clears the fault.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>The replica's fault and the number of faulty replicas after the change.</returns>
    /// <exception cref="PbftRefusedException">
    /// The operator's bearer token is wrong (401), the silo has fault injection disabled (403), or there is no such
    /// replica (404) or mode (400).
    /// </exception>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 25 s, or its response is not the expected JSON document.
    /// </exception>
    public static async Task<FaultAnswer> SetAsync(
        Uri endpoint,
        int replica,
        string? mode,
        CancellationToken cancellationToken = default
    )
    {
        var path = string.Create(CultureInfo.InvariantCulture, $"/v1/replicas/{replica}/fault");
        var json = mode is null ? null : JsonSerializer.SerializeToUtf8Bytes(new(mode), FaultJson.Default.FaultRequest);
        var answer = await SiloHttp.AskAsync(
            mode is null ? HttpMethod.Delete : HttpMethod.Post,
            endpoint,
            path,
            json,
            cancellationToken
        );
        return SiloHttp.Read(answer, FaultJson.Default.FaultAnswer, endpoint, path, isOfChange: true);
    }
}

/// <summary>Serializes the documents about injected faults. Null properties are included.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.Never,
    AllowDuplicateProperties = false,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(FaultRequest))]
[JsonSerializable(typeof(FaultAnswer))]
[JsonSerializable(typeof(FaultDocument))]
[JsonSerializable(typeof(FaultsDocument))]
internal sealed partial class FaultJson : JsonSerializerContext;
