namespace OrleansPbft;

/// <summary>A value that a private grain has published to the whole cluster (see <c>pbft docs private-grains</c>).</summary>
/// <remarks>Anybody can found a circle, so act only on the disclosures of circles whose charters you know.</remarks>
public sealed record Disclosure
{
    /// <summary>The namespace of the streams of disclosures. A stream's key is the id of its circle, which alone can publish to it.</summary>
    public const string Stream = "pbft-disclosures";

    internal Disclosure(string circle, long index, string name, string json, DateTimeOffset time) =>
        (Circle, Index, Name, Json, Time) = (circle, index, name, json, time);

    /// <summary>The circle's id.</summary>
    [Id(0)]
    public string Circle { get; }

    /// <summary>Counts the circle's disclosures, from 0.</summary>
    [Id(1)]
    public long Index { get; }

    /// <summary>The <c>[Alias]</c> or the name of the value's class.</summary>
    [Id(2)]
    public string Name { get; }

    /// <summary>The value.</summary>
    [Id(3)]
    public string Json { get; }

    /// <summary>When the circle's call was settled.</summary>
    [Id(4)]
    public DateTimeOffset Time { get; }

    /// <summary>Reads the value, in a grain or outside.</summary>
    /// <exception cref="OperationRejectedException">The value is not a <typeparamref name="T"/>.</exception>
    public T Read<T>() =>
        (T)
            RemoteGrainFactory
                .CreateReader(references: null)
                .ReadAll(Codecs.For(typeof(T).Assembly).Of<T>(), Encoding.UTF8.GetBytes(Json), "The disclosure")!;
}
