using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using OrleansPbft.Admin;
using OrleansPbft.Node;
using OrleansPbft.Server;

namespace OrleansPbft.ClientConsole.Tests.Support;

/// <summary>
/// The silo's HTTP API for faults, as the console sees it. A test can forbid faults, or make them have no effect.
/// </summary>
internal sealed class TestFaults
{
    /// <summary>Whether faults are allowed.</summary>
    public bool AreAllowed { get; set; } = true;

    /// <summary>Whether setting a fault really makes the replica faulty.</summary>
    public bool HaveEffect { get; set; } = true;

    /// <summary>Called when a replica was made faulty.</summary>
    public Action OnSet { get; set; } = static () => { };

    public void Map(IEndpointRouteBuilder app)
    {
        app.MapGet(FaultsDocument.Path, (IGrainFactory grains, CurrentEpoch epochs) =>
            AnswerAsync(async () => Results.Json(await ReadAsync(grains, epochs), FaultJson.Default.FaultsDocument))
        );
        app.MapPost(
            "/v1/replicas/{id:int}/fault",
            (int id, HttpRequest request, IGrainFactory grains, CurrentEpoch epochs) =>
                AnswerAsync(async () =>
                {
                    var fault = await request.ReadFromJsonAsync(FaultJson.Default.FaultRequest);
                    var answer = await SetAsync(id, fault!.Mode, grains, epochs);
                    OnSet();
                    return answer;
                })
        );
        app.MapDelete("/v1/replicas/{id:int}/fault", (int id, IGrainFactory grains, CurrentEpoch epochs) =>
            AnswerAsync(() => SetAsync(id, null, grains, epochs))
        );
    }

    private async Task<IResult> AnswerAsync(Func<Task<IResult>> answer) =>
        AreAllowed
            ? await answer()
            : Results.Problem(
                FaultSwitch.Disabled,
                statusCode: 403,
                extensions: new Dictionary<string, object?> { ["code"] = "faults-disabled" }
            );

    private async Task<IResult> SetAsync(int id, string? mode, IGrainFactory grains, CurrentEpoch epochs)
    {
        if (HaveEffect)
            await grains.GetGrain<IReplicaGrain>(id).SetFault(mode);
        var faults = await ReadAsync(grains, epochs);
        return Results.Json(
            new FaultAnswer(Replica: id, mode, faults.Faulty, faults.Tolerated, faults.Warning),
            FaultJson.Default.FaultAnswer
        );
    }

    private static async Task<FaultsDocument> ReadAsync(IGrainFactory grains, CurrentEpoch epochs)
    {
        var replicas = await Task.WhenAll(
            Enumerable
                .Range(0, epochs.Cluster.Options.Cluster.Replicas)
                .Select(id => grains.GetGrain<IReplicaGrain>(id).GetFault())
        );
        return new(
            Faulty: replicas.Count(static replica => replica.Mode is not null),
            Tolerated: epochs.Cluster.Options.Cluster.MaxFaulty,
            Warning: null,
            replicas,
            Modes: []
        );
    }
}
