using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;

// The frozen journals have calls of these grains. Never change them: add other grains for a later version.
namespace OrleansPbft.Frozen;

public interface IArchive : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Uses collections, texts, JSON, hashes, the time, random values, another grain, an event and a stream.</summary>
    Task<string> File(string title, int pages);

    /// <summary>Schedules a reminder, a one-way call and requests of the outbox.</summary>
    Task Schedule();

    [OneWay]
    Task Note(string text);

    [Authorize(Roles = "keeper")]
    Task Shred();

    Task Spin();

    /// <summary>Describes the stored words, notes, reminders and filings, each in a line.</summary>
    Task<string[]> Describe();
}

public interface IArchiveLog : IReplicatedGrain, IGrainWithStringKey
{
    Task<int> Count(int pages);
}

public sealed record Filing(Guid Id, string Title, decimal Fee, DateTimeOffset At, DayOfWeek Day);

public sealed record Appraisal(string Title) : IOutboxRequest<decimal>;

public sealed record PagesCounted(int Pages);

public sealed class PageTotal
{
    public int Pages { get; private set; }

    public void Apply(PagesCounted counted) => Pages += counted.Pages;
}

[AllowRead(GrainData.Events | GrainData.Changes | GrainData.History)]
public sealed class Archive(
    [FromKeyedServices("filings")] IReplicatedDictionary<(string Title, int Page), Filing> filings,
    [FromKeyedServices("notes")] IReplicatedQueue<string> notes
) : ReplicatedGrain, IArchive, IRemindable
{
    private readonly HashSet<string> _words = [];

    public async Task<string> File(string title, int pages)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(pages);
        for (var page = 0; page < pages; page++)
            filings[(title, page)] = new(Guid.NewGuid(), title.ToUpperInvariant(), page / 3m, Now, Now.DayOfWeek);
        _words.UnionWith(Regex.Split(title, "[^a-z]+"));
        var last = filings.Values.TakeLast(3).OrderBy(static one => one.Id).ToList();
        Publish(last[0]);
        await this.GetStreamProvider("any").GetStream<string>("filed", Key).OnNextAsync(title);
        var total = await GrainFactory.GetGrain<IArchiveLog>(Key).Count(pages);
        var hash = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(JsonSerializer.Serialize(last))));
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{total} {string.Join('+', _words)} {Random.Shared.Next(100)} {hash}"
        );
    }

    public async Task Schedule()
    {
        await this.RegisterOrUpdateReminder("soon", TimeSpan.Zero, TimeSpan.FromDays(1));
        await GrainFactory.GetGrain<IArchive>("other").Note(Key);
        Outbox.SendToAll(new Appraisal(Key), OnAppraised, TimeSpan.FromDays(1));
    }

    public Task Note(string text)
    {
        notes.Enqueue(text);
        return Task.CompletedTask;
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) => Note(reminderName);

    public Task Shred()
    {
        filings.Clear();
        return Task.CompletedTask;
    }

    public Task Spin()
    {
        while (true)
            _words.Add(_words.Count.ToString(CultureInfo.InvariantCulture));
    }

    public async Task<string[]> Describe()
    {
        var reminders = await this.GetReminders();
        return
        [
            string.Join(' ', _words),
            string.Join(", ", notes),
            string.Join(", ", reminders.Select(static reminder => reminder.ReminderName)),
            .. filings.Select(static entry => JsonSerializer.Serialize(entry.Value)),
        ];
    }

    private Task OnAppraised(OutboxResult<decimal> result) =>
        Note(string.Create(CultureInfo.InvariantCulture, $"{result.Status} {result.Answer}"));
}

[ImplicitStreamSubscription("filed")]
public sealed class ArchiveLog : ReplicatedJournaledGrain<PageTotal>, IArchiveLog, IAsyncObserver<string>
{
    public async Task<int> Count(int pages)
    {
        RaiseEvent(new PagesCounted(pages));
        await ConfirmEvents();
        return State.Pages;
    }

    public Task OnNextAsync(string item, StreamSequenceToken? token = null) => Count(item.Length);

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}
