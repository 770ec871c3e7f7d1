using OrleansPbft.Node;

namespace OrleansPbft.Simulator;

internal static class PrngExtensions
{
    /// <summary>Picks one of several at random.</summary>
    public static T Pick<T>(this Prng random, params ReadOnlySpan<T> choices) =>
        choices[random.Between(0, choices.Length - 1)];

    /// <summary>Makes another generator. What one of them draws does not change what the other draws.</summary>
    public static Prng Fork(this Prng random) => new(random.Next());
}
