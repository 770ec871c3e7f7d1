namespace OrleansPbft;

/// <summary>A value that a private grain has published to the whole cluster (see <c>pbft docs private-grains</c>).</summary>
/// <remarks>Anybody can found a circle, so act only on the disclosures of circles whose charters you know.</remarks>
/// <param name="Circle">The circle's id.</param>
/// <param name="Index">Counts the circle's disclosures, from 0.</param>
/// <param name="Name">The <c>[Alias]</c> or the name of the value's class.</param>
/// <param name="Json">The value.</param>
/// <param name="Time">When the circle's call was settled.</param>
public sealed record Disclosure(
    [property: Id(0)] string Circle,
    [property: Id(1)] long Index,
    [property: Id(2)] string Name,
    [property: Id(3)] string Json,
    [property: Id(4)] DateTimeOffset Time
)
{
    /// <summary>The namespace of the streams of disclosures. A stream's key is the id of its circle, which alone can publish to it.</summary>
    public const string Stream = "pbft-disclosures";

    /// <summary>Reads the value, in a grain or outside.</summary>
    /// <exception cref="OperationRejectedException">The value is not a <typeparamref name="T"/>.</exception>
    public T Read<T>() =>
        (T)
            RemoteGrainFactory
                .CreateReader(references: null)
                .ReadAll(Codecs.For(typeof(T).Assembly).Of<T>(), Encoding.UTF8.GetBytes(Json), "The disclosure")!;
}
