using Orleans;
using Orleans.Concurrency;

namespace OrleansPbft.Simulator.Grains;

public sealed record Finding(string Text, decimal Cost);

public sealed record Filed(Sealed<Finding> Finding);

/// <summary>Keeps secrets in every place that a grain has, so that a test can seek them there.</summary>
public interface IDossier : IReplicatedGrain, IGrainWithIntegerKey
{
    Task<int> File(Sealed<Finding> finding);

    Task Attach(FileReference file);

    /// <summary>Throws with all that the grain can tell about the value.</summary>
    Task Reject(Sealed<string> reason);

    /// <summary>Like the other two, but in plain.</summary>
    Task Leak(string text, bool fails);

    [ReadOnly]
    Task<List<Sealed<Finding>>> Findings();
}

[KeepHistory, AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History)]
public sealed class Dossier : ReplicatedGrain, IDossier
{
    private readonly List<Sealed<Finding>> _findings = [];
    private string? _leaked;

    public Task<int> File(Sealed<Finding> finding)
    {
        _findings.Add(finding);
        Publish(new Filed(finding));
        return Task.FromResult(_findings.Count);
    }

    public Task Attach(FileReference file) => Task.FromResult(AcceptFile(file));

    public Task Reject(Sealed<string> reason) => throw new InvalidOperationException($"{reason.Sender}: {reason}");

    public Task Leak(string text, bool fails)
    {
        _leaked += text;
        return fails ? throw new InvalidOperationException(_leaked) : Task.CompletedTask;
    }

    public Task<List<Sealed<Finding>>> Findings() => Task.FromResult(_findings);
}
