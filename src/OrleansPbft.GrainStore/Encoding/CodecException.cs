namespace OrleansPbft.GrainStore;

/// <summary>A value cannot be written or read. The text is the same at every replica.</summary>
/// <param name="problem">The predicate of a sentence whose subject is <see cref="Path"/>.</param>
internal sealed class CodecException(string problem) : Exception(problem)
{
    /// <summary>Leads from the whole value to the part, such as <c>.orders[].price</c>.</summary>
    public string Path { get; private set; } = "";

    /// <summary>Prepends a step to the path. It returns false, so that it can be an exception filter.</summary>
    public bool Prepend(string step)
    {
        Path = step + Path;
        return false;
    }
}
