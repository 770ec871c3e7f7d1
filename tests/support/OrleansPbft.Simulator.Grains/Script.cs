namespace OrleansPbft.Simulator.Grains;

/// <summary>How a transaction behaves each time that a replica tries it.</summary>
public enum CallKind
{
    Deterministic,

    /// <summary>Deterministic, but slower than the time-outs of a view.</summary>
    Slow,

    /// <summary>Has one of two outcomes, so that some replicas agree by chance.</summary>
    CoinToss,

    /// <summary>Has another outcome each time, like a call that reads its machine's clock.</summary>
    Random,

    /// <summary>Never ends, so the host abandons the call.</summary>
    Hangs,

    /// <summary>Hangs half of the time, and is a <see cref="CoinToss"/> otherwise.</summary>
    Flaky,
}

/// <summary>What a script does after its last step.</summary>
public enum Ending
{
    Returns,
    Throws,

    /// <summary>Throws until <see cref="Script.ThrowsUntil"/>. It is for work that the runtime retries.</summary>
    ThrowsAtFirst,

    /// <summary>Loops until the woven code stops the call.</summary>
    Loops,
}

/// <summary>What the members' handlers do with a request of the outbox.</summary>
public enum Handling
{
    Answer,
    Refuse,

    /// <summary>Each member gives another answer.</summary>
    Differ,

    /// <summary>Nobody answers until the faults have stopped.</summary>
    AnswerLate,
}

/// <summary>The features that a script can use. "Target" and "the script" are those of the <see cref="ScriptStep"/>.</summary>
public enum StepKind
{
    /// <summary>Runs the script in the account that is Target numbers higher, and catches its failure.</summary>
    NestedCall,

    /// <summary>Sends the script to the account Target.</summary>
    OneWayCall,

    /// <summary>Publishes the script to the stream Target. The account of that number subscribes implicitly.</summary>
    Publish,
    Subscribe,
    Unsubscribe,

    /// <summary>Sets or replaces the reminder Target, which runs the script.</summary>
    SetReminder,
    CancelReminder,

    /// <summary>Sends a request to the member Target, modulo the members. The callback runs the script.</summary>
    AskMember,
    AskAllMembers,

    /// <summary>Adds Target entries to the account's durable queue.</summary>
    Enqueue,
    Dequeue,
    ClearQueue,

    /// <summary>Gives the asset Target a look that follows from the account's hash.</summary>
    PaintAsset,
    DeleteAsset,
    EraseAssetHistory,

    /// <summary>Queries the assets of one colour inside the transaction.</summary>
    FindAssets,
}

public sealed record ScriptStep(StepKind Kind, int Target, Script? Script = null)
{
    /// <summary>A reminder's delay, or a request's time-out.</summary>
    public TimeSpan? Time { get; init; }

    public Handling Handling { get; init; }
}

/// <summary>What one call of an <see cref="Account"/> does. Its steps contain the scripts of the calls that it causes.</summary>
public sealed record Script(ScriptStep[] Steps)
{
    /// <summary>
    /// Unique within a run. <c>7.2</c> comes from step 2 of call 7, <c>7.2@1</c> is its delivery to account 1, and
    /// <c>7.2#1</c> is the last tick of its reminder.
    /// </summary>
    public string Name { get; init; } = "";

    /// <summary>Counts only for the outermost call of a transaction.</summary>
    public CallKind Kind { get; init; }

    public Ending Ending { get; init; }

    /// <summary>The money that moves from the calling account to the called account.</summary>
    public int Amount { get; init; }

    /// <summary>For a reminder, how many ticks are left.</summary>
    public int Ticks { get; init; }

    public DateTimeOffset ThrowsUntil { get; init; }

    /// <summary>Returns the script of a step that runs now, with its name; null if the step has none.</summary>
    public Script? Spawn(int step, DateTimeOffset now) =>
        Steps[step].Script is { } script
            ? script with
            {
                Name = $"{Name}.{step}",
                ThrowsUntil = now + TimeSpan.FromSeconds(1),
            }
            : null;

    public Script ForSubscriber(int account) => this with { Name = $"{Name}@{account}" };

    public Script ForNextTick() => this with { Name = $"{Name}#{Ticks}" };
}
