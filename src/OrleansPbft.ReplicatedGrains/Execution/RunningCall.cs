namespace OrleansPbft.ReplicatedGrains;

/// <summary>One call of a <see cref="GrainRunner"/>, from its beginning to its outcome.</summary>
internal sealed class RunningCall(IRunnerContext runner, GrainOperation? ordered, ICallMonitor? monitor, int bytes)
{
    private long _costAtStart = runner.State.Cost;

    public IRunnerContext Runner => runner;

    public ServiceState State => runner.State;

    public GrainClasses Classes => runner.Classes;

    public Savepoint Start { get; } = runner.State.Save();

    /// <summary>Null for a read that is not ordered.</summary>
    public GrainOperation? Ordered { get; private set; } = ordered;

    /// <summary>That of the call's batch. A read that is not ordered has the cluster's.</summary>
    public GrainFormat Format { get; } =
        ordered is null ? GrainFormat.Of(runner.Options) : GrainFormat.Of(ordered.Context);

    /// <summary>Is told of a transaction's outermost call before any code of the application runs.</summary>
    public ICallMonitor? Monitor => monitor;

    /// <summary>The classes that the call has loaded, and the messages that it has stored.</summary>
    public List<SchemaUse> SchemaUses { get; } = [];

    /// <summary>True for work that an earlier call has queued, and whose sender cannot react to a failure.</summary>
    public bool WasAccepted { get; set; }

    /// <summary>True if the call's writes begin with those that fit the state to new classes.</summary>
    public bool HasReconciled { get; set; }

    /// <summary>Names the last migration that the call has had to run within its own limits; null for none.</summary>
    public string? Migration { get; set; }

    /// <summary>The grain whose migration has stopped the call, and whether that migration is known to fail.</summary>
    public (GrainPath Grain, bool HasFailed)? Unmigrated { get; set; }

    /// <summary>
    /// Set if a read waits for new events. The replica then holds the reply back until one of these
    /// <see cref="GrainOperation.Topics"/> gets an event. Null if the reply can be sent at once.
    /// </summary>
    public string[]? Awaited { get; set; }

    /// <summary>True if a read has failed only because it is not ordered.</summary>
    public bool NeedsOrder { get; set; }

    public long Steps { get; set; } = GrainPrices.StepsPerOperation + (GrainPrices.StepsPerOperationByte * bytes);

    /// <summary>The steps with the accesses to rows. These never fail the call, and only delay later calls.</summary>
    public long Work => Steps + ((State.Cost - _costAtStart) / GrainPrices.RowBytesPerStep);

    /// <summary>Leaves the accesses since an earlier <see cref="ServiceState.Cost"/> out of <see cref="Work"/>.</summary>
    public void WaiveCostSince(long cost) => _costAtStart += State.Cost - cost;

    /// <summary>Forgets the topics, positions and uses of a failed transaction, whose writes were rolled back.</summary>
    public void Reset(OperationEffects effects)
    {
        Ordered = new(Ordered!.Context) { Effects = effects };
        SchemaUses.Clear();
    }

    /// <inheritdoc cref="InTransaction{T}"/>
    public void InTransaction(ClientId? caller, Action<GrainTransaction> run, bool isNested = false) =>
        InTransaction(
            caller,
            transaction =>
            {
                run(transaction);
                return true;
            },
            isNested
        );

    /// <summary>Runs code with the full limits of one call.</summary>
    /// <exception cref="OperationRejectedException">
    /// The transaction failed. The message ends with the serialized details of the exception.
    /// </exception>
    /// <param name="isNested">True within another transaction, which the features will charge for all changes.</param>
    public T InTransaction<T>(ClientId? caller, Func<GrainTransaction, T> run, bool isNested = false)
    {
        runner.DecodedStates.BeginTransaction();
        runner.SetDeleter(Ordered?.Context.Member); // what an upgrade removes outside a transaction is credited to nobody
        var budget = new CallBudget();
        using var scope = ExecutionScope.Enter();
        using var transaction = new GrainTransaction(
            Classes,
            State,
            Format,
            Ordered,
            caller,
            budget,
            runner.Settings.Members
        )
        {
            Call = this,
            DecodedStates = runner.DecodedStates,
        };
        try
        {
            var result = run(transaction);
            foreach (var feature in isNested ? [] : runner.Features)
                feature.Charge(this);
            scope.ThrowIfEscaped();
            return result;
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            if (budget.Failure is not null)
            {
                Ordered?.WaitsFor ??= Migration; // the call may keep the limits once the scan has migrated the grain
                GrainMeter.Use(new()); // the budget is used up, but writing the exception takes steps
            }

            throw GrainFailure.ToRejection(failure, suffix: budget.Advice);
        }
        finally
        {
            Steps += budget.Steps;
            runner.SetDeleter(null);
        }
    }
}
