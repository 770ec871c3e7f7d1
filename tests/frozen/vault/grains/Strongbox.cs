using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft;

namespace Vault;

public sealed record Deed(string Title, long Cents);

public sealed record DeedDeposited(Sealed<Deed> Deed);

public interface IStrongbox : IReplicatedGrain, IGrainWithStringKey
{
    static IndexName<IStrongbox> ByLabel => new("Label");

    Task Rent(string owner, string label);

    /// <summary>Makes the grain's record so many characters larger than an empty one.</summary>
    Task Pad(int characters);

    Task Vacate();

    /// <summary>Replaces the deed, and publishes the new one.</summary>
    Task Deposit(Sealed<Deed> deed);

    [ReadOnly]
    Task<Sealed<Deed>?> GetDeed();

    /// <summary>Stores the reference. The file still expires.</summary>
    Task Expect(string name, FileReference file);

    /// <summary>Accepts an expected file, and returns its readers.</summary>
    Task<string> Accept(string name);

    [ReadOnly]
    Task<FileReference> GetFile(string name);
}

[Authorize, KeepHistory(Days = 36_500), AllowRead(GrainData.Changes, OwnerOnly = true)]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History)]
public sealed class Strongbox([FromKeyedServices("files")] IReplicatedDictionary<string, FileReference> files)
    : ReplicatedGrain,
        IStrongbox
{
    private string? _owner;
    private string? _label;
    private string? _padding;
    private Sealed<Deed>? _deed;

    [Indexed]
    public string? Label => _label;

    protected override IEnumerable<string> Owners => _owner is null ? [] : [_owner];

    public Task Rent(string owner, string label)
    {
        _owner = owner;
        _label = label;
        return Task.CompletedTask;
    }

    public Task Pad(int characters)
    {
        _padding = new string('x', characters);
        return Task.CompletedTask;
    }

    public Task Vacate()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }

    public Task Deposit(Sealed<Deed> deed)
    {
        _deed = deed;
        Publish(new DeedDeposited(deed));
        return Task.CompletedTask;
    }

    public Task<Sealed<Deed>?> GetDeed() => Task.FromResult(_deed);

    public Task Expect(string name, FileReference file)
    {
        files[name] = file;
        return Task.CompletedTask;
    }

    public Task<string> Accept(string name) => Task.FromResult(string.Join(' ', AcceptFile(files[name])));

    public Task<FileReference> GetFile(string name) => Task.FromResult(files[name]);
}
