namespace OrleansPbft.Client;

/// <summary>
/// Waits until callers that were answered together have had their turn. They usually call again at once, and otherwise
/// the first of them would get a request of its own.
/// </summary>
internal static class Gathering
{
    /// <summary>How often other work may go first.</summary>
    private const int Turns = 2;

    /// <summary>Calls <paramref name="end"/> on the thread pool, after that.</summary>
    public static void Begin(Action end) => Queue(end, Turns);

    private static void Queue(Action end, int turns) =>
        ThreadPool.UnsafeQueueUserWorkItem(
            static state =>
            {
                if (state.turns > 0 && ThreadPool.PendingWorkItemCount > 0)
                    Queue(state.end, state.turns - 1);
                else
                    state.end();
            },
            (end, turns),
            preferLocal: false
        );
}
