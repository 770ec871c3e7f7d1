using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface IDossier : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Stores, publishes and returns a title. Throws afterwards if the title is empty.</summary>
    Task<string> Rename(string title);

    [AllowWhenFull]
    Task Replace(string title);

    /// <summary>Renames this grain after it has tried to rename another. Throws afterwards if its own title is empty.</summary>
    Task RenameBoth(string other, string otherTitle, string title);

    Task Move(string city, int padding);

    /// <summary>Files an address under a label, or removes the label if the city is null.</summary>
    Task File(string label, string? city, int padding = 0);

    Task Fill(int count, int chars);

    [OneWay]
    Task FillOneWay(int count, int chars);

    Task FillLater(int count, int chars);

    Task Refill();

    Task Announce(string text, int count);

    Task Schedule(string text);

    [AllowWhenFull]
    Task Close(bool deletes, bool erases);

    /// <summary>Publishes and removes a label, erases the history, and publishes another event.</summary>
    Task Retract(string label);
}

[GenerateSerializer]
public sealed record DossierRenamed([property: Id(0)] string Title);

[GenerateSerializer]
public sealed record DossierAddress([property: Id(0)] string City, [property: Id(1)] string Padding);

public sealed record DossierCheck(string Text) : IOutboxRequest<string>;

public sealed class DossierState
{
    [Id(0)]
    public DossierAddress? Address { get; set; }
}

[KeepHistory, Reentrant, AllowSubscribers]
[AllowRead(GrainData.History | GrainData.Events, OwnerOnly = true)]
[AllowRead(GrainData.History, Roles = "clerk")]
[AllowRead(
    GrainData.Keys | GrainData.History | GrainData.Events | GrainData.State | GrainData.Changes,
    Roles = "auditor"
)]
public sealed class Dossier(
    [FromKeyedServices("files")] IReplicatedDictionary<string, DossierAddress> files,
    [FromKeyedServices("labels")] IReplicatedSet<string> labels,
    [FromKeyedServices("pages")] IReplicatedList<string> pages
) : ReplicatedGrain<DossierState>, IDossier, IRemindable
{
    [Id(0)]
    private string? _title;

    [Indexed]
    public string? Title => _title;

    public Task<string> Rename(string title)
    {
        _title = title;
        Publish(new DossierRenamed(title));
        ArgumentException.ThrowIfNullOrEmpty(title);
        return Task.FromResult(_title);
    }

    public async Task RenameBoth(string other, string otherTitle, string title)
    {
        try
        {
            await GrainFactory.GetGrain<IDossier>(other).Rename(otherTitle);
        }
        catch (ArgumentException)
        {
            title += " alone";
        }

        await Rename(title);
    }

    public Task Replace(string title) => Task.FromResult(_title = title);

    public Task Move(string city, int padding) => Task.FromResult(State.Address = new(city, new('.', padding)));

    public Task File(string label, string? city, int padding)
    {
        if (city is null)
            return Task.FromResult(files.Remove(label) && labels.Remove(label));
        files[label] = new(city, new('.', padding));
        return Task.FromResult(labels.Add(label));
    }

    public Task Fill(int count, int chars)
    {
        for (var i = 0; i < count; i++)
            pages.Add(new('<', chars)); // JSON takes six bytes for this character
        return Task.CompletedTask;
    }

    public Task FillOneWay(int count, int chars) => Fill(count, chars);

    public Task FillLater(int count, int chars) => GrainFactory.GetGrain<IDossier>(Key).FillOneWay(count, chars);

    public Task Refill()
    {
        pages.Clear();
        return Fill(1, 0);
    }

    public Task Announce(string text, int count)
    {
        for (var i = 0; i < count; i++)
            Publish(new DossierRenamed(text));
        return Task.CompletedTask;
    }

    public async Task Schedule(string text)
    {
        var stream = this.GetStreamProvider("any").GetStream<string>("dossiers", Key);
        await stream.SubscribeAsync(OnItem);
        await stream.OnNextAsync(text);
        await RegisterOrUpdateReminder("deadline", TimeSpan.FromMinutes(1), Timeout.InfiniteTimeSpan);
        Outbox.Send(Outbox.Members[0], new DossierCheck(text), OnChecked, TimeSpan.FromMinutes(2));
    }

    public Task Close(bool deletes, bool erases)
    {
        if (deletes)
            DeleteGrain();
        if (erases)
            EraseHistory();
        return Task.CompletedTask;
    }

    public async Task Retract(string label)
    {
        await Announce(label, 1);
        await File(label, city: null, 0);
        EraseHistory();
        await Announce("retracted", 1);
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) =>
        GrainFactory.GetGrain<IDossier>("archive").Rename("due");

    private Task OnItem(string item, StreamSequenceToken? token) => Replace(item);

    private Task OnChecked(OutboxResult<string> result) => Replace($"{result.Status}");
}
