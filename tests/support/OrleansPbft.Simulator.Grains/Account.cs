using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;
using Orleans.Streams;

namespace OrleansPbft.Simulator.Grains;

/// <summary>A grain that carries out scripts, and records each transaction.</summary>
/// <param name="scripts">
/// The scripts of reminders and callbacks. None is ever removed, so that a call which should not come is recorded too.
/// </param>
[ImplicitStreamSubscription(Streams)]
[AllowSubscribers]
public sealed class Account(
    IMachine machine,
    [FromKeyedServices("scripts")] IReplicatedDictionary<string, Script> scripts,
    [FromKeyedServices("queue")] IReplicatedQueue<string> queue
) : ReplicatedGrain, IAccount, IRemindable, IAsyncObserver<Script>
{
    private const string Streams = "accounts";

    private long _balance;
    private long _hash;

    public static TimeSpan ReminderPeriod => TimeSpan.FromSeconds(1);

    private int Number => (int)this.GetPrimaryKeyLong();

    private AccountState State => new(_balance, _hash, queue.Count);

    /// <summary>The message with which a script throws.</summary>
    public static string ErrorOf(string script, int noise) => $"[{script}] has failed with the noise {noise}.";

    public Task<AccountState> Run(Script script) => RunTransaction(Trigger.Client, script);

    public async Task<AccountState> RunNested(Script script)
    {
        await RunSteps(script, noise: 0);
        End(script, noise: 0);
        return State;
    }

    public Task RunOneWay(Script script) => RunTransaction(Trigger.OneWayCall, script);

    public Task<AccountState> Read() => Task.FromResult(State);

    public async Task ReceiveReminder(string reminderName, TickStatus status)
    {
        var script = scripts[reminderName];
        scripts[reminderName] = script with { Ticks = script.Ticks - 1 };
        if (script.Ticks == 1 && status.Period == ReminderPeriod)
            await CancelReminder(reminderName);
        await RunTransaction(Trigger.Reminder, script.ForNextTick());
    }

    public Task OnNextAsync(Script item, StreamSequenceToken? token = null) =>
        RunTransaction(Trigger.StreamItem, item.ForSubscriber(Number));

    public Task OnErrorAsync(Exception ex) =>
        RunTransaction(Trigger.StreamError, new([]) { Name = ex.Message.Split('[')[^1].Split(']')[0] });

    private async Task OnAnswered(OutboxResult<int> result) =>
        await RunTransaction(Trigger.OutboxCallback, scripts[$"{result.Id}"], result);

    private async Task<AccountState> RunTransaction(Trigger trigger, Script script, OutboxResult<int>? outbox = null)
    {
        var attempt = new Attempt(script.Name, script.Kind, trigger, Number, Now, _hash);
        var noise = machine.Begin(attempt);
        await RunSteps(script, noise);
        Publish(new TransactionRecord(attempt, noise, State, outbox));
        End(script, noise); // last, so that a failure has everything to roll back
        return State;
    }

    private async Task RunSteps(Script script, int noise)
    {
        Note($"{script.Name} {noise}");
        _balance += script.Amount;
        for (var index = 0; index < script.Steps.Length; index++)
            await RunStep(script.Steps[index], script.Spawn(index, Now)!);
    }

    [SuppressMessage("Reliability", "CA2014", Justification = "It uses up a call's steps in very little real time.")]
    private void End(Script script, int noise)
    {
        if (script.Ending == Ending.Throws || (script.Ending == Ending.ThrowsAtFirst && Now < script.ThrowsUntil))
            throw new InvalidOperationException(ErrorOf(script.Name, noise));
        while (script.Ending == Ending.Loops)
        {
            Span<byte> bytes = stackalloc byte[1024];
            _balance += bytes[0] + 1;
        }
    }

    private async Task RunStep(ScriptStep step, Script script)
    {
        switch (step.Kind)
        {
            case StepKind.NestedCall:
                await CallNested(Number + step.Target, script);
                break;
            case StepKind.OneWayCall:
                _balance -= script.Amount;
                await GrainFactory.GetGrain<IAccount>(step.Target).RunOneWay(script);
                break;
            case StepKind.Publish:
                await StreamOf(step.Target).OnNextAsync(script);
                break;
            case StepKind.Subscribe when step.Target != Number:
                await StreamOf(step.Target).SubscribeAsync(this);
                break;
            case StepKind.Unsubscribe when step.Target != Number:
                foreach (var handle in await StreamOf(step.Target).GetAllSubscriptionHandles())
                    await handle.UnsubscribeAsync();
                break;
            case StepKind.SetReminder:
                scripts[$"{step.Target}"] = script;
                var period = script.Ticks > 1 ? ReminderPeriod : Timeout.InfiniteTimeSpan;
                await RegisterOrUpdateReminder($"{step.Target}", step.Time!.Value, period);
                break;
            case StepKind.CancelReminder:
                await CancelReminder($"{step.Target}");
                break;
            case StepKind.AskMember or StepKind.AskAllMembers:
                scripts[$"{Ask(step, new(script.Name, step.Handling))}"] = script;
                break;
            case StepKind.Enqueue:
                for (var entry = 0; entry < step.Target; entry++)
                    queue.Enqueue($"{_hash} {entry}");
                break;
            case StepKind.Dequeue when queue.TryDequeue(out var oldest):
                Note(oldest);
                break;
            case StepKind.ClearQueue:
                queue.Clear();
                break;
            case StepKind.PaintAsset:
                await AssetOf(step).Paint(Look.Of(_hash ^ step.Target));
                break;
            case StepKind.DeleteAsset:
                await AssetOf(step).Delete();
                break;
            case StepKind.EraseAssetHistory:
                await AssetOf(step).Erase();
                break;
            case StepKind.FindAssets:
                var colour = ValueRange.Of(Look.Colours[step.Target]);
                Note(string.Join(' ', FindKeys<IAsset>(new(nameof(Asset.Colour)), colour, limit: Asset.Count).Keys));
                break;
        }
    }

    private async Task CallNested(int account, Script script)
    {
        try
        {
            Note($"{(await GrainFactory.GetGrain<IAccount>(account).RunNested(script)).Hash}");
            _balance -= script.Amount;
        }
        catch (InvalidOperationException failure)
        {
            Note(failure.Message);
        }
    }

    private Guid Ask(ScriptStep step, Question question) =>
        step.Kind == StepKind.AskMember
            ? Outbox.Send(Outbox.Members[step.Target % Outbox.Members.Count], question, OnAnswered, step.Time)
            : Outbox.SendToAll(question, OnAnswered, step.Time!.Value);

    private async Task CancelReminder(string name)
    {
        if (await GetReminder(name) is { } reminder)
            await UnregisterReminder(reminder);
    }

    private IAsyncStream<Script> StreamOf(int account) =>
        this.GetStreamProvider("any").GetStream<Script>(Streams, $"{account}");

    private IAsset AssetOf(ScriptStep step) => GrainFactory.GetGrain<IAsset>(Asset.KeyOf(step.Target));

    private void Note(string text) => _hash = AccountState.Mix(_hash, text);
}
