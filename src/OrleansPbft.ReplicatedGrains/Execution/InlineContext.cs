namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Runs continuations on the transaction's thread while the transaction is open, and drops them afterwards. So an
/// exception in an async void method ends the transaction, and not the process.
/// </summary>
internal sealed class InlineContext : SynchronizationContext, ICallTasks
{
    private readonly GrainTransaction _transaction;
    private readonly CallStack _calls;

    public InlineContext(GrainTransaction transaction, CallStack calls)
    {
        (_transaction, _calls) = (transaction, calls);
        SetWaitNotificationRequired();
    }

    private NestedFailures? Failures => _transaction.IsOpen ? _calls.Failures : null;

    public override void Post(SendOrPostCallback d, object? state)
    {
        if (_transaction.IsOpen && Failures?.TryQueue(Run, state) != true)
            Run();

        void Run()
        {
            try
            {
                d(state);
            }
            catch (Exception problem)
            {
                _calls.Abort(problem);
            }
        }
    }

    public override int Wait(IntPtr[] waitHandles, bool waitAll, int millisecondsTimeout)
    {
        Failures?.CompleteBlocking();
        return base.Wait(waitHandles, waitAll, millisecondsTimeout);
    }

    public override SynchronizationContext CreateCopy() => this;

    public void Complete(Task task) => Failures?.Complete(task);

    public void Forward(Task from, Task to) => Failures?.Forward(from, to);
}
