namespace OrleansPbft.ReplicatedGrains;

/// <summary>Guards the id of a client's own call. The statuses Done and Rejected are final.</summary>
internal sealed class UnsignedCallGuard(RunningCall call, GrainCall request) : CallIdGuard(call, request)
{
    public const string OnlyForWrites = "A call id is for calls that change a grain. Call without one.";

    private readonly string _key = IdempotencyStore.KeyOf(call.Ordered!.Context.Client, request, isSigned: false);

    private ProtocolOptions Options => Call.Runner.Options;

    public override OperationResult? Begin(GrainTransaction transaction)
    {
        transaction.SignIn(Request.User); // the user is checked even if a stored outcome is returned
        var method = Call.Classes.FindMethod(Request);
        Call.Steps += CallDigest.StepsOf(Request);
        var complete = () => TryCompleteArguments(transaction, method!);
        if (
            (Ids.Find(_key) ?? FindInherited(digest => CallDigest.Matches(digest.Span, Request, method, complete)))
            is not { } spent
        )
        {
            if (Request.User is null && transaction.ClientInfo is { IsRelayed: true })
                Ids.RequireUnused(Context.Client, Request, isSigned: true);
            var room = Ids.RequireRoom(Context.Client, isListed: Call.Runner.Settings.ListedClients is not null);
            var expiry = Context.Timestamp.Plus(IdempotencyStore.LifetimeOf(Options));
            Reserved = (_key, new(expiry, CallDigest.Of(Request, method, complete), Result: default, room));
            return Call.Runner.IsReadOnly(Request) ? throw new OperationRejectedException(OnlyForWrites) : null;
        }

        if (!CallDigest.Matches(spent.Digest.Span, Request, method, complete))
            return Refuse(
                PbftCallIdConflictException.Of(
                    Request.Id!,
                    spent.Kind == SpentIdKind.Failed ? CallIdStatus.Failed : CallIdStatus.Done
                )
            );
        if (spent.Kind == SpentIdKind.Failed)
            return new(ExecutionStatus.Rejected, spent.Result);
        if (spent.Kind == SpentIdKind.ResultDropped)
            return Refuse(
                new PbftResultDroppedException(
                    $"This call with the id {Request.Id} has executed, but its result was not kept, because this user has too many large results. "
                        + "Do not send it again with another id. Read the grain instead.",
                    sequence: default
                )
            );
        var completed = method?.CompleteResult(spent.Result, transaction.Reader) ?? spent.Result;
        return Call.Runner.Done(completed.Length <= Options.MaxResultDataBytes ? completed : spent.Result);
    }

    public override OperationResult OnReturned(ReadOnlyMemory<byte> value)
    {
        var (result, row) = (Call.Runner.Done(value), Reserved!.Value.Row with { Result = value });
        Ids.Add(_key, Ids.LimitResult(row, Context.Client, Request.User?.Name));
        return result;
    }

    protected override OperationResult Settle(ReadOnlyMemory<byte> reason)
    {
        var row = Reserved!.Value.Row with { Result = reason, Kind = SpentIdKind.Failed };
        if (Ids.LimitFailure(row, Context.Client, Request.User?.Name, Options) is not { } counted)
        {
            var full =
                "This key or user has no room for another failure until older ids expire, or MaxStateMiB is raised: "u8;
            return Unsettled(Shorten((byte[])[.. full, .. reason.Span], Options.MaxResultDataBytes));
        }

        Ids.Add(_key, counted);
        return new(ExecutionStatus.Rejected, reason);
    }

    /// <summary>Finds the id's row at the silo's predecessors. Several may have used the id, so the same call comes first.</summary>
    private SpentId? FindInherited(Func<ReadOnlyMemory<byte>, bool> isSameCall) =>
        CallIdFeature
            .FindPredecessors(Call, Context.Client, Context.Timestamp)
            .Select(owner => Ids.Find(IdempotencyStore.KeyOf(owner, Request, isSigned: false)))
            .Where(static spent => spent is not null)
            .MaxBy(spent => isSameCall(spent!.Value.Digest));

    private OperationResult Refuse(PbftException final) =>
        new(
            ExecutionStatus.Rejected,
            Shorten(
                Encoding.UTF8.GetBytes(GrainFailure.ToRejection(final, suffix: "").Message),
                Options.MaxResultDataBytes
            )
        );

    /// <summary>Writes the call's arguments as its method would get them, with all members; null if they cannot be read.</summary>
    private GrainCall? TryCompleteArguments(GrainTransaction transaction, GrainMethod method)
    {
        try
        {
            var path = transaction.Classes.Resolve(new(Request.Grain, Request.Key)).Path;
            transaction.Announce(path, method.Name); // constructors may hang
            var reader = transaction.Reader with
            {
                IsExact = true,
                Signer = method.TakesObservers ? transaction.Caller : null,
            };
            var arguments = method.ReadArguments(Request.Args, reader);
            return Request with { Args = method.CreateCall(path, arguments, id: null).Args };
        }
        // A call that runs reads its arguments again, and fails then. A repetition must get the stored outcome.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return null;
        }
    }
}
