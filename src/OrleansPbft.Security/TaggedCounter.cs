using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Tag = System.Collections.Generic.KeyValuePair<string, object?>;

namespace OrleansPbft.Security;

/// <summary>A counter whose series can begin at 0, with up to two tags. Thread-safe.</summary>
/// <remarks>
/// Prometheus computes an increase from two samples, so it misses the event with which a series begins. Adding 0 to a
/// <see cref="Counter{T}"/> would reach only the exporters that listen at that moment. So this class keeps the sums,
/// and each exporter reads all of them on demand.
/// </remarks>
internal sealed class TaggedCounter
{
    private readonly ConcurrentDictionary<(object?, object?), Series> _series = new();

    /// <summary>Publishes a counter. Its owner must then declare the series that it knows.</summary>
    /// <param name="isUpDown">True if the sum can also fall.</param>
    public TaggedCounter(Meter meter, string name, string unit, string description, bool isUpDown = false)
    {
        if (isUpDown)
            meter.CreateObservableUpDownCounter(name, Read, unit, description);
        else
            meter.CreateObservableCounter(name, Read, unit, description);
    }

    /// <summary>Makes a series visible before its first event. A series that exists keeps its sum.</summary>
    public TaggedCounter Declare(Tag first = default, Tag second = default)
    {
        Add(0, first, second);
        return this;
    }

    /// <summary>Declares a series for each value of a tag, which follows the tag <paramref name="first"/> if that is given.</summary>
    /// <param name="values">Often the names of an enum. "None" is no event, and gets no series.</param>
    public TaggedCounter Declare(string tag, IEnumerable<string> values, Tag first = default)
    {
        foreach (var value in values.Where(static value => value != "None"))
            _ = first.Key is null ? Declare(new Tag(tag, value)) : Declare(first, new Tag(tag, value));
        return this;
    }

    /// <summary>Adds to a series. Only its first use allocates, unless the caller boxes a value.</summary>
    public void Add(long amount, Tag first = default, Tag second = default)
    {
        var series = _series.GetOrAdd(
            (first.Value, second.Value),
            static (_, tags) => new(tags.first, tags.second),
            (first, second)
        );
        Interlocked.Add(ref series.Sum, amount);
    }

    private IEnumerable<Measurement<long>> Read() =>
        _series.Values.Select(static series => new Measurement<long>(Interlocked.Read(ref series.Sum), series.Tags));

    private sealed class Series(Tag first, Tag second)
    {
        public long Sum;

        public Tag[] Tags { get; } = Array.FindAll([first, second], static tag => tag.Key is not null);
    }
}
