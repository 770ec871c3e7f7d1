using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests.Charts;

public interface IChart : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Puts a text wherever this version can store or send it.</summary>
    [AllowAnonymous]
    Task Note(string text);

    /// <summary>Sends a text to the stream of a ward, and to an observer.</summary>
    [AllowAnonymous]
    Task Report(string ward, string text, IChartObserver observer);

    /// <summary>Announces an erasure in the stream of a ward, and then erases.</summary>
    [AllowAnonymous]
    Task Forget(string ward);
}

public interface IChartObserver : IGrainObserver
{
    void OnReported(string text);
}

[KeepHistory]
[AllowRead(GrainData.Keys | GrainData.History | GrainData.State | GrainData.Events, Roles = "doctor")]
[AllowRead(GrainData.History, Roles = "auditor")]
[AllowRead(GrainData.State, Roles = "nurse")]
public abstract class ChartBase : ReplicatedGrain, IChart
{
    public abstract Task Note(string text);

    public Task Report(string ward, string text, IChartObserver observer)
    {
        observer.OnReported(text);
        return Ward(ward).OnNextAsync(text);
    }

    public async Task Forget(string ward)
    {
        await Ward(ward).OnNextAsync("forgotten");
        DeleteGrain();
        EraseHistory();
    }

    private IAsyncStream<string> Ward(string key) => this.GetStreamProvider("any").GetStream<string>("wards", key);
}

/// <summary>Its alias makes <see cref="BareVisit"/> the class of its stream items.</summary>
[Alias("OrleansPbft.ReplicatedGrains.Tests.Charts.BareVisit")]
public sealed record Visit([property: Id(0)] string Day, [property: Id(1)] string Reason);

/// <summary>The next version of <see cref="Noted"/>. It comes first, so that a search for that name finds it.</summary>
[Alias("OrleansPbft.ReplicatedGrains.Tests.Charts.Noted"), Retired(1)]
public sealed record BareNoted([property: Id(0)] string Day);

public sealed record Noted([property: Id(0)] string Day, [property: Id(1)] string Reason);

public sealed record Diagnosed(string Text);

[Retired(1)]
public sealed record BareVisit([property: Id(0)] string Day);

/// <summary>The first version. Only the days outlast <see cref="BareChart"/>.</summary>
public sealed class FullChart(
    [FromKeyedServices("visits")] IReplicatedDictionary<string, Visit> visits,
    [FromKeyedServices("drugs")] IReplicatedSet<string> drugs
) : ChartBase
{
    [Id(0)]
    private string? _diagnosis;

    [Id(1)]
    private Dictionary<string, Visit[]> _wards = [];

    [Id(2)]
    private Visit? _long;

    public override Task Note(string text)
    {
        _diagnosis = text;
        _wards = new() { ["north"] = [visits["first"] = new("monday", text)] };
        _long = new(new('.', 5000), text); // a history divides this into its members
        drugs.Add(text);
        Publish(new Noted("tuesday", text));
        Publish(new Diagnosed(_diagnosis + _wards.Count + _long.Reason));
        return this.GetStreamProvider("any").GetStream<Visit>("wards", "all").OnNextAsync(new("friday", text));
    }
}

/// <summary>Gives the name of the retired field to a new one.</summary>
[Retired(0), RetiredState("drugs"), RetiredEvent("Diagnosed")]
public sealed class BareChart([FromKeyedServices("visits")] IReplicatedDictionary<string, BareVisit> visits) : ChartBase
{
    [Id(1)]
    private Dictionary<string, BareVisit[]> _wards = [];

    [Id(2)]
    private BareVisit? _long;

    [Id(3)]
    private string? _diagnosis;

    public override Task Note(string text)
    {
        _diagnosis = text;
        _wards = new() { ["south"] = [_long = visits["second"] = new("sunday")] };
        Publish(new BareNoted(_diagnosis + _wards.Count + _long.Day));
        return Task.CompletedTask;
    }
}

/// <summary>The first of three versions, which store a field, rename it, and retire it.</summary>
public sealed class NamedChart : ChartBase
{
    [Id(0)]
    private string? _diagnosis;

    public override Task Note(string text) => Task.FromResult(_diagnosis = text);
}

public sealed class RenamedChart : ChartBase
{
    [Id(0)]
    private string? _finding;

    public override Task Note(string text) => Task.FromResult(_finding = text);
}

[Retired(0)]
public sealed class EmptyChart : ChartBase
{
    public override Task Note(string text) => Task.CompletedTask;
}
