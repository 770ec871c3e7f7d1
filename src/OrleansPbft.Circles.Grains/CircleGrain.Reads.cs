using static OrleansPbft.Circles.CircleFormats;

namespace OrleansPbft.Circles;

/// <remarks>A read whose subject does not exist has an empty answer.</remarks>
internal sealed partial class CircleGrain
{
    public Task<Disclosure?> GetDisclosure(long index) =>
        Task.FromResult(index >= 0 && index < disclosures.Count ? disclosures[(int)index] : null);

    public Task<byte[]> ReadView(long after, long callsAfter, int half)
    {
        if (_stored is null)
            return Half([], half);
        var view = ViewOf(after);
        var room = CircleLimits.PageBytes - view.Encode().Length;
        var waiting = view
            .Slots.Where(slot =>
                slot.Number > callsAfter && slot is { State: SlotState.Waiting, Entry.IsRenewal: false }
            )
            .Select(slot => new WaitingCalls(slot.Number, calls[slot.Number]))
            .TakeWhile(one => (room -= one.Signed.Length + 16) >= 0);
        return Half((view with { Calls = [.. waiting] }).Encode(), half);
    }

    public Task<byte[]> ReadCalls(long number, int half) => Half(calls.GetValueOrDefault(number, []), half);

    public Task<byte[]> ReadReport(string id, int half)
    {
        if (!ids.TryGetValue(id, out var number))
            return Half([], half);
        var slot = SlotAt(number);
        var isKept = slot.State == SlotState.Settled && slot.LogEnd > State.LogStart;
        return Half(new Report(slot, isKept ? Decode<PartBody>(log[slot.LogEnd - 1]).Results : default).Encode(), half);
    }

    public Task<byte[]> ReadLog(long from, int half)
    {
        var bodies = from >= State.LogStart && from < State.Head.LogEnd ? log.Range(from, State.Head.LogEnd) : [];
        var page = PageOf(bodies.Select(static part => (Bytes)part.Value), static body => body.Length + 8);
        return Half(new LogPage(State.Charter.Digest, page).Encode(), half);
    }

    public Task<byte[]> ReadRows(string after, int half)
    {
        var cells = Rows.Range(after)
            .Where(row => row.Key != after)
            .Select(static row => new Cell(row.Key, false, row.Value));
        return Half(
            new RowPage(State.Charter.Digest, State.Applied, PageOf(cells, static cell => cell.Size)).Encode(),
            half
        );
    }

    public Task Wait(string participant, long signal)
    {
        if (_stored is null || signal >= State.SignalFor(participant))
            Runtime.Call!.Awaited = [TopicOf(_stored is null ? new("") : State.ConductOf(participant), signal)];
        return Task.CompletedTask;
    }

    private static T[] PageOf<T>(IEnumerable<T> items, Func<T, int> sizeOf)
    {
        var bytes = 0;
        return [.. items.TakeWhile((item, index) => (bytes += sizeOf(item)) <= CircleLimits.PageBytes || index == 0)];
    }

    private static Task<byte[]> Half(byte[] answer, int half)
    {
        var middle = Math.Min(answer.Length, CircleLimits.HalfBytes);
        return Task.FromResult(half == 0 ? answer[..middle] : answer[middle..]);
    }

    /// <summary>Each signal has its own topic, so that a replica which lags does not end a poll by catching up.</summary>
    private string TopicOf(Conduct one, long signal) => $"circle/{Key}/{signal}/{(one.OwnSignals > 0 ? one.Name : "")}";

    /// <param name="after">Negative for the head.</param>
    private QueueView ViewOf(long after)
    {
        after = after < 0 ? State.Head.Number : after;
        List<Slot> shown = [];
        var first = after < State.First - 1 ? State.Head.Number : Math.Max(after, State.First);
        for (var number = first; number <= State.Last && shown.Count < CircleLimits.MaxViewSlots; number++)
            shown.Add(SlotAt(number));
        return new(State, after, [.. shown], []);
    }
}
