namespace OrleansPbft.Security;

/// <summary>Padmé (Nikitin et al., PETS 2019), which hides the low bits of a length, and adds at most 7 % here.</summary>
internal static class Padding
{
    /// <summary>All short values look alike.</summary>
    public const int MinBytes = 256;

    public static int Of(int length)
    {
        length = Math.Max(length, MinBytes);
        var exponent = int.Log2(length);
        var mask = (1 << (exponent - int.Log2(exponent) - 1)) - 1;
        return (length + mask) & ~mask;
    }
}
