namespace OrleansPbft.Server;

/// <summary>The recorded outcome of one caller's call.</summary>
/// <param name="Client">The name of the key that has signed the call, or else its id.</param>
/// <param name="User">The user for whom that key has called; null for none.</param>
internal sealed record FoundOutcome(string Client, string? User, CallIdOutcome Outcome);

/// <summary><c>/v1/grains/outcomes</c>: lets the operator find a call by its id, without knowing which key has signed it.</summary>
/// <remarks>An id is stored under a hash that includes its caller, so the search asks for one caller after the other.</remarks>
internal static class OutcomeSearchApi
{
    public static void MapOutcomeSearchApi(this RouteGroupBuilder grains) =>
        grains
            .MapGet("/outcomes", SearchAsync)
            .WithSummary(
                "The outcomes that this silo's replica has under a call id, for the silo's key and all named keys."
            )
            .WithDescription("'caller' adds the user of a server, or the id of a key without a name.");

    private static async Task<Ok<FoundOutcome[]>> SearchAsync(
        HttpContext http,
        [Description("The call's id.")] string id,
        [Description("The name of a server's user, or the id of a key without a name.")] string? caller
    )
    {
        var silo = new GrainCaller(http, user: null);
        HashSet<ClientId> unnamed = [silo.Client.Id];
        if (ClientId.TryParse(caller, out var key))
            unnamed.Add(key);
        List<FoundOutcome> found = [];
        for (
            var after = "";
            Read<ClientInfo[]>(GrainCall.ListClients(after)) is [.., var last] page;
            after = $"{last.Id}"
        )
        {
            foreach (var client in page)
            {
                unnamed.Remove(client.Id);
                Ask(client.Id, client.Name, user: null);
                if (caller is not null && client.Users is not null)
                    Ask(client.Id, client.Name, caller);
            }

            await Task.Yield(); // the replica's lock is not fair, so a long series of reads could starve its loop
            http.RequestAborted.ThrowIfCancellationRequested();
        }

        foreach (var client in unnamed)
            Ask(client, $"{client}", user: null);
        return TypedResults.Ok(found.ToArray());

        T Read<T>(GrainCall read) => silo.Inspect(read).Deserialize<T>(ServiceJson.Options)!;

        void Ask(ClientId client, string name, string? user)
        {
            var outcome = Read<CallIdOutcome>(GrainCall.GetOutcome(id, $"{client}", user));
            if (outcome.Status != CallIdStatus.NotRecorded)
                found.Add(new(name, user, outcome));
        }
    }
}
