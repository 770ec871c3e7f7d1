using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs a call with an id only once (ADR 0082).</summary>
internal sealed class CallIdFeature : CallFeature
{
    public override RowKind[] Rows =>
        [
            new(IdempotencyStore.Prefix, OnImport.LeaveOut),
            new(IdempotencyStore.Rooms, OnImport.Rebuild),
            new(CallIdSweeper.Prefix, OnImport.Rebuild),
        ];

    /// <summary>Runs a call, or returns the result that is stored under its id.</summary>
    public static ReadOnlyMemory<byte> RunOnce(
        GrainTransaction transaction,
        GrainCall request,
        Func<GrainTransaction, GrainCall, ReadOnlyMemory<byte>> run
    )
    {
        var call = transaction.Call!;
        var options = call.Runner.Options;
        var method = call.Classes.FindMethod(request);
        call.Steps += CallDigest.StepsOf(request);
        var context = call.Ordered!.Context;
        var ids = new IdempotencyStore(call.State, context.Timestamp);
        var key = IdempotencyStore.KeyOf(context.Client, request, isSigned: false);
        var complete = () => TryCompleteArguments(transaction, request, method!);
        if (ids.Find(key) is not { Result: var result } spent)
        {
            var room = ids.RequireRoom(context.Client, isListed: call.Runner.Settings.ListedClients is not null);
            var retention = TimeSpan.FromSeconds(options.CallIdRetentionSeconds) + IdempotencyStore.SkewMargin;
            var expiry = context.Timestamp.Plus(retention);
            result = run(transaction, request);
            var row = new SpentId(expiry, CallDigest.Of(request, method, complete), result, room);
            ids.Add(key, ids.LimitResult(row, context.Client, request.User?.Name));
            return result;
        }

        if (!CallDigest.Matches(spent.Digest.Span, request, method, complete))
            throw new PbftCallIdConflictException(
                $"This client has given the id {request.Id} to another call, which has executed. Choose a new id only for a new call. "
                    + "If this is a retry and the method has changed since, do not send it again."
            );
        if (spent.IsResultDropped)
            throw new PbftResultDroppedException(
                $"This call with the id {request.Id} has executed, but its result was not kept, because this user has too many large results. "
                    + "Do not send it again with another id. Read the grain instead.",
                sequence: default
            );
        if (method is null)
            return result;
        var completed = method.CompleteResult(result, transaction.Reader);
        return completed.Length <= options.MaxResultDataBytes ? completed : result;
    }

    /// <summary>Writes a call's arguments as its method would get them, with all members; null if they cannot be read.</summary>
    private static GrainCall? TryCompleteArguments(GrainTransaction transaction, GrainCall call, GrainMethod method)
    {
        var path = transaction.Classes.Resolve(new(call.Grain, call.Key)).Path;
        transaction.Announce(path, method.Name); // constructors may hang
        try
        {
            var reader = transaction.Reader with
            {
                IsExact = true,
                Signer = method.TakesObservers ? transaction.Caller : null,
            };
            return call with { Args = method.CreateCall(path, method.ReadArguments(call.Args, reader), id: null).Args };
        }
        // The first call with this id has succeeded, and comparing it must not turn that into a failure.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return null;
        }
    }
}
