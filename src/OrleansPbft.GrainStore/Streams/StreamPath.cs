namespace OrleansPbft.GrainStore;

/// <summary>Identifies a stream, such as <c>payments/alice</c>. The name of its provider does not matter.</summary>
internal readonly record struct StreamPath(string Namespace, string Key)
{
    public const string LogPrefix = "~stream:";

    private const int MaxNamespaceChars = 200;
    private const int MaxKeyChars = 1024;

    /// <summary>The name of the log that stores the items of all streams in this namespace.</summary>
    public string Log => LogPrefix + Uri.EscapeDataString(Namespace);

    /// <summary>Parses the format of <see cref="ToString"/>.</summary>
    /// <exception cref="OperationRejectedException">The text is not a valid stream path.</exception>
    public static StreamPath Parse(string text) =>
        text.Split('/', 2) is [var space, var key] ? Create(Uri.UnescapeDataString(space), key) : Create("", "");

    public override string ToString() => $"{Uri.EscapeDataString(Namespace)}/{Key}";

    /// <exception cref="OperationRejectedException">The namespace or the key is too long, or the key is empty.</exception>
    public static StreamPath Create(string space, string key) =>
        space.Length <= MaxNamespaceChars && key.Length is > 0 and <= MaxKeyChars
            ? new(space, key)
            : throw new OperationRejectedException(
                $"A stream must have a namespace of up to {MaxNamespaceChars} characters, and a key of 1 to {MaxKeyChars}."
            );
}
