using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft;

namespace Roaming;

/// <summary>The usage that the two operators charge each other in a month. Its key is that of the <see cref="ITariff"/>.</summary>
[Private]
public interface IMonth : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Charges the other operator for these records.</summary>
    [Authorize(Roles = "billing")]
    Task Charge(List<Usage> records);

    /// <summary>Takes one of the other operator's records out of the netting.</summary>
    /// <param name="creditor">The operator that has charged it.</param>
    /// <param name="record">Its id.</param>
    /// <param name="evidence">A sealed file that an <see cref="IEvidence"/> keeps.</param>
    [Authorize(Roles = "billing")]
    Task Dispute(string creditor, string record, FileReference evidence);

    /// <summary>Returns the evidence against one of the caller's records; null if that record is not disputed.</summary>
    [Authorize(Roles = "billing"), ReadOnly]
    Task<FileReference?> EvidenceAgainst(string record);

    /// <summary>Says that the caller has charged all its records. Once both have said so, the time for disputes runs.</summary>
    [Authorize(Roles = "billing")]
    Task Finish();

    /// <summary>Counts the usage of both operators, without any price.</summary>
    [Authorize(Roles = "billing, regulator"), ReadOnly]
    Task<Totals> Total();
}

/// <summary>What a customer of one operator has used in the other's network.</summary>
/// <param name="Id">Unique among its creditor's records of the month.</param>
/// <param name="Subscriber">The customer's number.</param>
/// <param name="Gb">The gigabytes of data.</param>
public sealed record Usage(string Id, string Subscriber, uint Gb);

/// <summary>A record that was charged.</summary>
/// <param name="Usage">The record.</param>
/// <param name="Evidence">Why the debtor disputes it; null if it does not.</param>
public sealed record Charged(Usage Usage, FileReference? Evidence = null);

/// <summary>What the regulator learns.</summary>
/// <param name="Records">The records of both operators.</param>
/// <param name="Disputed">How many of those are disputed.</param>
/// <param name="Gb">The usage in the others.</param>
public sealed record Totals(int Records, int Disputed, long Gb);

/// <inheritdoc cref="IMonth"/>
public sealed class Month(
    [FromKeyedServices("charges")] IReplicatedDictionary<(string Creditor, string Id), Charged> charges
) : ReplicatedGrain, IMonth, IRemindable
{
    private readonly Dictionary<string, long> _gbByCreditor = [];
    private readonly List<string> _finished = [];
    private DateTimeOffset? _deadline;
    private uint _centsPerGb;
    private int _disputed;

    /// <inheritdoc/>
    public async Task Charge(List<Usage> records)
    {
        await GetTermsAsync();
        var creditor = CallerDomain!;
        if (_finished.Contains(creditor))
            throw new InvalidOperationException($"{creditor} has finished {Key}.");
        foreach (var usage in records)
        {
            if (charges.ContainsKey((creditor, usage.Id)))
                throw new ArgumentException($"{usage.Id} is charged already.");
            charges.Add((creditor, usage.Id), new(usage));
            _gbByCreditor[creditor] = GbOf(creditor) + usage.Gb;
        }
    }

    /// <inheritdoc/>
    public Task Dispute(string creditor, string record, FileReference evidence)
    {
        if (Now >= _deadline)
            throw new InvalidOperationException($"The time for disputes of {Key} is over.");
        if (creditor == CallerDomain || !charges.TryGetValue((creditor, record), out var charged))
            throw new ArgumentException($"{creditor} has not charged you for {record}.");
        if (charged.Evidence is not null)
            throw new InvalidOperationException($"{record} is disputed already.");
        charges[(creditor, record)] = charged with { Evidence = evidence };
        _gbByCreditor[creditor] -= charged.Usage.Gb;
        _disputed++;
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task<FileReference?> EvidenceAgainst(string record) =>
        Task.FromResult(charges.TryGetValue((CallerDomain!, record), out var charged) ? charged.Evidence : null);

    /// <inheritdoc/>
    public async Task Finish()
    {
        var terms = await GetTermsAsync();
        if (_finished.Contains(CallerDomain!))
            return;
        _finished.Add(CallerDomain!);
        if (_finished.Count < 2)
            return;
        var notice = TimeSpan.FromSeconds(terms.SecondsToDispute);
        // A reminder has no caller, and so no role with which it could read the tariff.
        (_deadline, _centsPerGb) = (Now + notice, terms.CentsPerGb);
        await RegisterOrUpdateReminder("netting", notice, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc/>
    public Task<Totals> Total() => Task.FromResult(new Totals(charges.Count, _disputed, _gbByCreditor.Values.Sum()));

    /// <summary>Nets the charges at the deadline. Only the difference leaves the circle.</summary>
    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        var (payer, payee) =
            GbOf(_finished[0]) < GbOf(_finished[1]) ? (_finished[0], _finished[1]) : (_finished[1], _finished[0]);
        var cents = checked((GbOf(payee) - GbOf(payer)) * _centsPerGb);
        Disclose(new NetAmount(Key, payer, payee, cents));
        return Task.CompletedTask;
    }

    private long GbOf(string creditor) => _gbByCreditor.GetValueOrDefault(creditor);

    private async Task<Terms> GetTermsAsync() =>
        await GrainFactory.GetGrain<ITariff>(Key).Show()
        ?? throw new InvalidOperationException($"Both operators must approve the tariff of {Key} first.");
}
