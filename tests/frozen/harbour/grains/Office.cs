using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft;

namespace Harbour;

public interface IOffice : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "clerk")]
    Task SetRate(string currency, decimal rate);

    [GrainsOnly, ReadOnly]
    Task<decimal?> FindRate(string currency);

    /// <summary>Publishes a notice, sends each of the vessels an inspection, and asks one member for a survey.</summary>
    [Authorize(Roles = "clerk")]
    Task Announce(string notice, IVessel[] inspected);

    /// <summary>Asks all members for a survey, with the latest deadline that a request can have.</summary>
    [Authorize(Roles = "clerk")]
    Task AskAll(string subject);

    /// <summary>Sets a reminder that fires each second.</summary>
    [Authorize(Roles = "clerk")]
    Task StartClock();

    [ReadOnly, AllowAnonymous]
    Task<long> CountTicks();

    /// <summary>Lists the outcomes of the surveys, sorted.</summary>
    [ReadOnly, AllowAnonymous]
    Task<string> ListSurveys();
}

public interface ILogbook : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Lists the notices from the journal's events, and then their number from its state.</summary>
    Task<string> Read();
}

public sealed record Survey([property: Id(0)] string Subject) : IOutboxRequest<string>;

public sealed record Noted([property: Id(0)] string Notice);

public sealed class NoticeCount
{
    public int Count { get; private set; }

    public void Apply(Noted noted) => Count++;
}

/// <summary>Causes each kind of scheduled work.</summary>
[AllowRead(GrainData.Events | GrainData.State, Roles = "clerk"), AllowSubscribers(typeof(IVessel))]
public sealed class Office(
    [FromKeyedServices("rates")] IReplicatedDictionary<string, decimal> rates,
    [FromKeyedServices("surveys")] IReplicatedQueue<string> surveys
) : ReplicatedGrain, IOffice, IRemindable
{
    public const string Name = "office";
    public const decimal DefaultRate = 2;

    private long _ticks;

    public Task SetRate(string currency, decimal rate) => Task.FromResult(rates[currency] = rate);

    public Task<decimal?> FindRate(string currency) =>
        Task.FromResult<decimal?>(rates.TryGetValue(currency, out var rate) ? rate : null);

    public async Task Announce(string notice, IVessel[] inspected)
    {
        await this.GetStreamProvider("any").GetStream<string>("notices", Name).OnNextAsync(notice);
        foreach (var vessel in inspected)
            await vessel.Inspect(notice);
        Outbox.Send("replica-0", new Survey(notice), OnSurveyed);
    }

    public Task AskAll(string subject) =>
        Task.FromResult(Outbox.SendToAll(new Survey(subject), OnSurveyed, TimeSpan.FromDays(3650)));

    public Task StartClock() => this.RegisterOrUpdateReminder("clock", TimeSpan.Zero, TimeSpan.FromSeconds(1));

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.FromResult(++_ticks);

    public Task<long> CountTicks() => Task.FromResult(_ticks);

    public Task<string> ListSurveys() => Task.FromResult(string.Join(' ', surveys.Order(StringComparer.Ordinal)));

    private Task OnSurveyed(OutboxResult<string> result)
    {
        surveys.Enqueue(result.Answer ?? $"{result.Status}");
        return Task.CompletedTask;
    }
}

/// <summary>Edition 2 adds an observer, which the state records as a change of the schema.</summary>
[ImplicitStreamSubscription("notices")]
public sealed class Logbook
    : ReplicatedJournaledGrain<NoticeCount>,
        ILogbook,
#if !EDITION_1
        IAsyncObserver<Sold>,
#endif
        IAsyncObserver<string>
{
    public async Task<string> Read()
    {
        var events = await RetrieveConfirmedEvents(0, Version);
        return FormattableString.Invariant(
            $"{string.Join(' ', events.Cast<Noted>().Select(static noted => noted.Notice))}; {State.Count}"
        );
    }

    public Task OnNextAsync(string item, StreamSequenceToken? token = null)
    {
        RaiseEvent(new Noted(item));
        return ConfirmEvents();
    }

#if !EDITION_1
    public Task OnNextAsync(Sold item, StreamSequenceToken? token = null) => OnNextAsync(item.Buyer, token);
#endif

    public Task OnErrorAsync(Exception ex) => OnNextAsync($"missed:{ex.Message}");
}
