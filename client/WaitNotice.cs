using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole;

/// <summary>Tells a person at a terminal why a request still has no answer.</summary>
internal static class WaitNotice
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>Shows the reason in one line, until <paramref name="answered"/> is cancelled.</summary>
    public static async Task ShowAsync(ClusterTarget target, ConsoleIo io, CancellationToken answered)
    {
        if (!io.ReportsToTerminal)
            return;
        var isShown = false;
        try
        {
            while (true)
            {
                await Task.Delay(Interval, io.Time, answered);
                io.ShowProgress($"waiting: {await ExplainAsync(target, answered)}");
                isShown = true;
            }
        }
        catch (OperationCanceledException)
        {
            if (isShown)
                io.ShowProgress("");
        }
    }

    /// <summary>Finds the most likely reason in what the replicas report.</summary>
    /// <param name="suspecting">How many replicas suspect the primary.</param>
    internal static string Explain(StatusDocument status, int suspecting)
    {
        var faulty = status
            .Replicas.Where(static replica =>
                replica.Fault is not null || replica.State is not ("Normal" or "ViewChanging" or "Behind")
            )
            .ToArray();
        if (faulty.Length > status.F)
            return $"{faulty.Length} of {status.N} replicas are faulty, and only {status.F} may be";
        if (status.Replicas.Any(static replica => replica.State == "ViewChanging"))
            return $"the replicas change to view {status.View}, led by replica {status.Primary}";
        var primary = Array.Find(faulty, replica => replica.Id == status.Primary);
        if (primary is null && suspecting == 0)
            return "the replicas report no problem";
        var what = primary is null ? "late" : $"faulty ({primary.Fault ?? primary.State})";
        return $"primary {status.Primary} is {what}{(suspecting > 0 ? $"; {suspecting} of {status.N} suspect it" : "")}";
    }

    private static async Task<string> ExplainAsync(ClusterTarget target, CancellationToken answered)
    {
        StatusDocument? status = null;
        try
        {
            status = await target.FetchStatusAsync(answered);
            var events = target.Endpoint is { } silo
                ? (await EventListDocument.FetchAsync(silo, cancellationToken: answered)).Items
                : [];
            var suspicions = events.Where(what =>
                what.Kind == nameof(ProtocolEventKind.Suspected) && what.View == status.View
            );
            return Explain(status, suspicions.DistinctBy(static what => what.Replica).Count());
        }
        catch (PbftException)
        {
            // The silo may not record events. The status alone must then explain the wait.
            return status is null ? "the replicas do not report their status" : Explain(status, suspecting: 0);
        }
    }
}
