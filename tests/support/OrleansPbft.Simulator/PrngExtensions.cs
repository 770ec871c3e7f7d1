using OrleansPbft.Node;

namespace OrleansPbft.Simulator;

internal static class PrngExtensions
{
    /// <summary>Picks one of several at random.</summary>
    public static T Pick<T>(this Prng random, params ReadOnlySpan<T> choices) =>
        choices[random.Between(0, choices.Length - 1)];

    /// <summary>Makes an independent generator, seeded from this generator.</summary>
    public static Prng Fork(this Prng random) => new(random.Next());
}
