using System.Net;
using System.Net.ServerSentEvents;
using System.Text;
using System.Text.Json;
using OrleansPbft.Tests;

namespace OrleansPbft.Values.Tests;

/// <summary>Takes one value from a caller to a running grain, or back.</summary>
internal sealed class CallRoutes(Cluster cluster, Pair<GeneratedProgram> programs, Transfer transfer)
{
    private readonly IProbeClient _peer = programs[transfer.Cell.Peer].ClientOf(transfer.Case);
    private readonly IProbeClient _control = programs.New.ClientOf(transfer.Case);

    private Use Use => transfer.Cell.Use;

    private string Key => transfer.Key;

    private Caller Caller => cluster.CallerOf(transfer.Cell);

    private IProbe Grain => _control.GetProbe(cluster.Control, Key);

    private IProbe OtherGrain => _control.GetProbe(cluster.Control, $"other-{Key}");

    /// <inheritdoc cref="StoredRoutes.SendAsync"/>
    public async Task<string?> SendAsync()
    {
        using var scope = programs[transfer.Cell.Peer].Enter();
        try
        {
            return transfer.Cell.IsToGrain ? await SendToGrainAsync() : await SendToCallerAsync();
        }
        catch (Exception failure) when (!transfer.Cell.IsToGrain && transfer.IsRefusalByReader(failure))
        {
            throw new RefusalException(failure);
        }
    }

    private async Task<string?> SendToGrainAsync()
    {
        try
        {
            await (
                transfer.Cell.Route switch
                {
                    Route.Http => PostAsync("Put", ("value", _peer.Normalize(cluster.Control, transfer.Sent))),
                    Route.GrainToGrain => OtherGrain.PutInto(Key, Use, transfer.Sent),
                    _ => _peer.PutAsync(Caller, Key, Use, transfer.Sent),
                }
            );
        }
        catch (Exception refusal)
            when (refusal
                    is PbftOperationException { Status: ExecutionStatus.Rejected }
                        or HttpRequestException { StatusCode: HttpStatusCode.BadRequest }
            )
        {
            Assert.False(await _control.ExistsAsync(cluster.Control, Key), $"A refused call has committed: {refusal}");
            throw new RefusalException(refusal);
        }

        if (Use == Use.Event)
            return await _control.GetAsync(cluster.Control, Key, Use);
        string? text = null;
        await Poll.UntilNoneAsync(async () => (text = await Grain.GetText(Use)) is null ? "Nothing arrives." : null);
        return text;
    }

    private async Task<string> SendToCallerAsync()
    {
        if (Use == Use.StreamItem)
            return await _peer.SubscribeAsync(Caller, Key, () => Grain.PutText(Use, transfer.Sent));
        await Grain.PutText(Use, transfer.Sent);
        return transfer.Cell.Route switch
        {
            Route.Http => _peer.Normalize(cluster.Control, (await GetOverHttpAsync()).GetRawText()),
            Route.GrainToGrain => await OtherGrain.GetFrom(Key, Use),
            _ => await _peer.GetAsync(Caller, Key, Use),
        };
    }

    private async Task<JsonElement> GetOverHttpAsync()
    {
        if (Use != Use.Event)
        {
            var body = await PostAsync("Get");
            return Use == Use.Exception ? body.GetProperty("fields").GetProperty("value") : body.GetProperty("answer");
        }

        await using var events = await cluster.Http.GetStreamAsync(UriOf("events"));
        var first = await SseParser
            .Create(events)
            .EnumerateAsync()
            .FirstAsync(static item => item.EventType != "position")
            .InTime();
        return JsonElement.Parse(first.Data).GetProperty("data").GetProperty("value");
    }

    private async Task<JsonElement> PostAsync(string method, params (string Name, string Json)[] arguments)
    {
        var json = Notation.Map([("use", $"\"{Use}\""), .. arguments]);
        using var content = new StringContent(json, Encoding.UTF8, "application/json");
        using var response = await cluster.Http.PostAsync(UriOf(method), content);
        var body = await response.Content.ReadAsStringAsync();
        return response.StatusCode == (Use == Use.Exception ? HttpStatusCode.BadRequest : HttpStatusCode.OK)
            ? JsonElement.Parse(body)
            : throw new HttpRequestException(body, inner: null, response.StatusCode);
    }

    private Uri UriOf(string resource) =>
        new($"/v1/grains/{transfer.Case.Name}/{resource}?key={Key}", UriKind.Relative);
}
