using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Tag = System.Collections.Generic.KeyValuePair<string, object?>;

namespace OrleansPbft.Security;

/// <summary>A counter whose series can begin at 0, with up to two tags. Thread-safe.</summary>
/// <remarks>
/// Prometheus computes an increase from two samples, so it misses the event with which a series begins. Adding 0 once
/// would reach only the exporters that listen at that moment. So an observable instrument, which reports nothing itself,
/// adds 0 whenever an exporter collects. The counter itself must not be observable: of equal series from two silos in
/// one process, an exporter would keep only one.
/// </remarks>
internal sealed class TaggedCounter
{
    /// <summary>The name of the instrument that adds the zeros.</summary>
    public const string Trigger = "pbft.collection";

    private readonly ConcurrentDictionary<(object?, object?), (Tag First, Tag Second)> _declared = new();
    private readonly Counter<long>? _counter;
    private readonly UpDownCounter<long>? _upDownCounter;

    /// <summary>Publishes a counter. Its owner must then declare the series that it knows.</summary>
    /// <param name="isUpDown">True if the sum can also fall.</param>
    public TaggedCounter(Meter meter, string name, string unit, string description, bool isUpDown = false)
    {
        if (isUpDown)
            _upDownCounter = meter.CreateUpDownCounter<long>(name, unit, description);
        else
            _counter = meter.CreateCounter<long>(name, unit, description);
        meter.CreateObservableGauge(Trigger, AddZeros, description: "Has no values. Makes the counters begin at 0.");
    }

    /// <summary>Makes a series visible before its first event. A series that exists keeps its sum.</summary>
    public TaggedCounter Declare(Tag first = default, Tag second = default)
    {
        _declared[(first.Value, second.Value)] = (first, second);
        return this;
    }

    /// <summary>Declares a series for each value of a tag, which follows the tag <paramref name="first"/> if that is given.</summary>
    /// <param name="values">Often the names of an enum. "None" is not an event, and has no series.</param>
    public TaggedCounter Declare(string tag, IEnumerable<string> values, Tag first = default)
    {
        foreach (var value in values.Where(static value => value != "None"))
            _ = first.Key is null ? Declare(new Tag(tag, value)) : Declare(first, new Tag(tag, value));
        return this;
    }

    /// <summary>Adds to a series. This does not allocate, unless the caller boxes a value.</summary>
    public void Add(long amount, Tag first = default, Tag second = default)
    {
        ReadOnlySpan<Tag> tags = [first, second];
        tags = tags[
            ..(
                first.Key is null ? 0
                : second.Key is null ? 1
                : 2
            )
        ];
        _counter?.Add(amount, tags);
        _upDownCounter?.Add(amount, tags);
    }

    private IEnumerable<Measurement<long>> AddZeros()
    {
        foreach (var (first, second) in _declared.Values)
            Add(0, first, second);
        return [];
    }
}

internal static class MeterExtensions
{
    /// <summary>Publishes a <see cref="TaggedCounter"/> whose sum only rises.</summary>
    public static TaggedCounter Counter(this Meter meter, string name, string unit, string description) =>
        new(meter, name, unit, description);
}
