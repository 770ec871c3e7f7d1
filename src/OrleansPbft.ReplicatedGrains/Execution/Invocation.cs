namespace OrleansPbft.ReplicatedGrains;

/// <summary>A call of a grain's interface method or callback.</summary>
/// <param name="sender">The calling grain; null if the call does not come from a grain.</param>
internal abstract class Invocation(GrainClass grain, GrainPath path, string name, GrainPath? sender)
{
    public GrainClass Class => grain;

    public GrainPath Path => path;

    public string Name => name;

    /// <summary>
    /// The method's name in the program. For a reminder, <see cref="Name"/> is the reminder's name instead, which a
    /// client may have chosen.
    /// </summary>
    public virtual string MethodName => name;

    public GrainPath? Sender => sender;

    public virtual bool IsReadOnly => false;

    /// <summary>True if this call may run while another call of the grain waits.</summary>
    public virtual bool Interleaves => false;

    /// <summary>The called grain's activation; null until the grain's constructor has returned.</summary>
    public GrainActivation? Grain { get; set; }

    /// <summary>Null unless a call that this one has made has failed.</summary>
    public NestedFailures? Failures { get; set; }

    /// <summary>Null unless this call, or one that has led to it, must change something.</summary>
    public EffectWatch? Effects { get; set; }

    /// <summary>Checks the call before the grain is loaded.</summary>
    public virtual void Prepare(GrainTransaction transaction) { }

    public abstract Task Invoke(IGrainInstance instance);

    /// <summary>Copies or serializes the result of the call, before the grain can modify the returned object.</summary>
    public virtual void Complete(Task done) { }

    public override string ToString() => $"{Path.Name}.{Name}";
}

/// <summary>A call of a method that is in no grain interface: a reminder, an item of a stream, or an outbox callback.</summary>
internal sealed class CallbackInvocation(
    GrainClass grain,
    GrainPath path,
    ScheduledWork work,
    GrainPath? sender,
    Func<GrainActivation, Task> invoke
) : Invocation(grain, path, work is Reminder ? work.Name : work.Method, sender)
{
    public override string MethodName => work.Method;

    public override Task Invoke(IGrainInstance instance) => invoke(Grain!);
}

internal abstract class MethodInvocation(
    GrainClass grain,
    GrainPath path,
    (GrainMethod Method, AccessRule Rule) target,
    GrainPath? sender
) : Invocation(grain, path, target.Method.Name, sender)
{
    public GrainMethod Method => target.Method;

    public AccessRule Rule => target.Rule;

    public override bool IsReadOnly => Method.IsReadOnly;

    public override bool Interleaves => Method.Interleaves;

    public object?[] Arguments { get; set; } = [];

    public override void Prepare(GrainTransaction transaction) => transaction.Authorize(this);

    public override Task Invoke(IGrainInstance instance) => Method.Invoke(instance, Arguments);
}

/// <summary>The outermost grain call of a transaction. The arguments and the result are JSON.</summary>
internal sealed class RootInvocation(GrainClass grain, GrainPath path, GrainCall call)
    : MethodInvocation(grain, path, grain.Get(call.Call), sender: null)
{
    public ReadOnlyMemory<byte> Result { get; private set; }

    public override void Prepare(GrainTransaction transaction)
    {
        base.Prepare(transaction);
        // The caller's version of a number may have more digits.
        var signer = Method.TakesObservers ? transaction.Caller : null;
        Arguments = Method.ReadArguments(
            call.Args,
            transaction.Reader with
            {
                IsExact = true,
                RequiresNames = true,
                IsLiteral = transaction.Relay is not null,
                Signer = signer,
                CheckSealed = value => SealedArguments.Check(transaction, Path, value),
                SkippedNulls = call.Skipped?.ToHashSet(StringComparer.Ordinal),
            }
        );
        Method.CheckNulls(Arguments);
    }

    public override void Complete(Task done) => Result = Method.WriteResult(done);
}

/// <summary>A stored one-way call, which is the outermost call of its transaction.</summary>
internal sealed class OneWayInvocation(GrainClass grain, GrainPath path, OneWayCall call, GrainPath? sender)
    : MethodInvocation(grain, path, grain.Get(call.Name), sender)
{
    public override void Prepare(GrainTransaction transaction)
    {
        base.Prepare(transaction);
        Arguments = Method.ReadArguments(call.Args, transaction.Reader);
    }
}

/// <summary>A call between grains. Its arguments and its result are copies.</summary>
internal sealed class NestedInvocation(GrainClass grain, GrainPath path, string method, GrainPath sender)
    : MethodInvocation(grain, path, grain.Get(method), sender)
{
    public object? Result { get; private set; }

    public override void Complete(Task done) => Result = Method.CopyResult(done, Grain!.Transaction.Reader);
}
