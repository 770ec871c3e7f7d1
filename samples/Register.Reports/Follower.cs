using Orleans.Streams;
using OrleansPbft;

namespace Register.Reports;

/// <summary>Prints each part that an organisation gets or gives away, from now on.</summary>
internal static class Follower
{
    public static async Task FollowAsync(PbftClient client, string organisation)
    {
        TaskCompletionSource failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        var moves = client.GetStreamProvider().GetStream<Moved>(IPart.Moves, organisation);
        await moves.SubscribeAsync(
            static (moved, _) => Console.Out.WriteLineAsync($"{moved.Part}: {moved.From} -> {moved.To}"),
            failure => Task.FromResult(failed.TrySetException(failure))
        );
        Console.WriteLine($"Following {organisation}. Ctrl-C stops.");
        await failed.Task;
    }
}
