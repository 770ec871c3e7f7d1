using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Counts the <see cref="Work"/> of one request or read: the steps (about one for each method call or loop iteration)
/// of its grain calls, plus the overhead of decoding and storage access.
/// </summary>
/// <remarks>
/// <see cref="ServiceState"/> itself counts every storage access, so no code that uses the storage can forget to
/// charge. That overhead never fails a call. It only keeps further calls of the request from starting.
/// </remarks>
internal sealed class RequestMeter(ServiceState state)
{
    private const int StepsPerOperation = 200;

    private long _overhead;
    private long _costCounted;

    /// <summary>The steps that the request's grain calls have used, without the overhead.</summary>
    public int CallSteps { get; set; }

    public int Steps => (int)Math.Min(int.MaxValue, CallSteps + _overhead);

    public bool IsSpent => Steps >= GrainMeter.MaxSteps;

    public void BeginRequest() => (CallSteps, _overhead) = (0, 0);

    /// <summary>Charges for decoding an operation of this many bytes.</summary>
    /// <exception cref="ResultTooLargeException">
    /// The request has used up its steps. The client then sends the operation in a new request.
    /// </exception>
    public void BeginOperation(int bytes)
    {
        if (IsSpent)
            throw new ResultTooLargeException();
        _overhead += StepsPerOperation + bytes;
        _costCounted = state.Cost; // excludes reads between operations, which differ between replicas
    }

    /// <summary>
    /// Charges for the operation's storage accesses so far. Every replica must have made the same accesses, or the
    /// replicas would disagree about when the request has used up its steps.
    /// </summary>
    public void ChargeAccesses()
    {
        _overhead += (state.Cost - _costCounted) / Work.RowBytesPerUnit;
        _costCounted = state.Cost;
    }

    /// <summary>
    /// Charges for a failure inside an operation that itself succeeds, such as one failed reminder in the operation
    /// that runs all due reminders.
    /// </summary>
    public void ChargeFailure() => _overhead += Work.OfFailure;
}
