using System.Text.Json.Nodes;

namespace OrleansPbft.Client;

/// <summary>Reads the states of grains, whatever their size.</summary>
internal static class GrainStates
{
    /// <summary>The name under which a single state lists its grain's scheduled work. It is never stored.</summary>
    public const string Waiting = "$waiting";

    /// <summary>The member of a grain's stored record that has the number of its last migration.</summary>
    public const string Version = "$version";

    /// <summary>In a stored record, precedes the name of a state that has its default.</summary>
    public const string DefaultPrefix = "$default.";

    /// <summary>Takes the place of <see cref="DefaultPrefix"/> once a saved call has used the state.</summary>
    public const string UsedPrefix = "$used.";

    /// <inheritdoc cref="GrainCall.GetState" path="/summary"/>
    public static async Task<JsonElement?> GetStateAsync(
        this GrainClient grains,
        string grain,
        string key,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await grains.ReadAsync<JsonElement?>(GrainCall.GetState(grain, key), cancellationToken);
        }
        catch (PbftOperationException refusal) when (refusal.Status == ExecutionStatus.ResultTooLarge)
        {
            return await grains.GetInPartsAsync(grain, key, cancellationToken);
        }
    }

    public static async Task<SchemaLine> GetSchemaAsync(
        this GrainClient grains,
        string grain,
        string? method,
        CancellationToken cancellationToken
    ) =>
        SchemaLine
            .Parse(await grains.ReadAsync<string>(GrainCall.GetSchema(grain, method), cancellationToken))
            .Single();

    /// <summary>Sends <see cref="GrainCall.ListStates"/> or <see cref="GrainCall.FindStates"/>.</summary>
    public static async Task<StatePage> ReadStatesAsync(
        this GrainClient grains,
        string grain,
        GrainCall query,
        CancellationToken cancellationToken
    ) =>
        await CompleteAsync(await grains.ReadAsync<StatePage>(query, cancellationToken), key =>
            grains.GetInPartsAsync(grain, key, cancellationToken)
        );

    /// <summary>Reads the states that a page has left out. A grain that has been deleted meanwhile leaves the page.</summary>
    public static async Task<StatePage> CompleteAsync(StatePage page, Func<string, Task<JsonElement?>> read)
    {
        List<StateEntry> complete = new(page.Grains.Count);
        foreach (var entry in page.Grains)
        {
            if (entry.State.ValueKind != JsonValueKind.Null)
                complete.Add(entry);
            else if (await read(entry.Key) is { ValueKind: JsonValueKind.Object } state)
                complete.Add(entry with { State = WithoutWaiting(state) });
        }

        return page with
        {
            Grains = complete,
        };
    }

    private static JsonElement WithoutWaiting(JsonElement state) =>
        state.TryGetProperty(Waiting, out _) && JsonObject.Create(state) is { } members && members.Remove(Waiting)
            ? JsonSerializer.SerializeToElement(members, GrainClient.Json)
            : state;

    private static async Task<JsonElement?> GetInPartsAsync(
        this GrainClient grains,
        string grain,
        string key,
        CancellationToken cancellationToken
    )
    {
        var whole = await ValueParts.ReadAsync(
            (offset, digest, stop) =>
                grains.ReadAsync<ValuePart>(GrainCall.ReadState(grain, key, offset, digest), stop),
            cancellationToken
        );
        return whole.Bytes is { } json
            ? ServiceJson.Decode<JsonElement?>(json)
            : throw new PbftOperationException(ExecutionStatus.ResultTooLarge, $"{grain}/{key}: {whole.Problem}");
    }
}
