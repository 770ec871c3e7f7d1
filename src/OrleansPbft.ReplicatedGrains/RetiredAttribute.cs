namespace OrleansPbft;

/// <summary>
/// Says that a member of an earlier version was removed on purpose. Its stored values are ignored, and are deleted when
/// the object is next written. Without this attribute, an upgrade that would lose them is refused.
/// </summary>
/// <remarks>
/// On a grain's class it also retires a state, a collection or a published event. Keep it for as long as a grain may
/// not have been written since. The name or id cannot be used again.
/// </remarks>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Struct, AllowMultiple = true, Inherited = false)]
public sealed class RetiredAttribute : Attribute
{
    /// <summary>Retires what was stored under a name.</summary>
    /// <param name="name">That of a field or property, such as <c>_cents</c>, or of a state, a collection or an event.</param>
    public RetiredAttribute(string name) => Name = name;

    /// <summary>Retires the member of this class that had an <c>[Id]</c>.</summary>
    public RetiredAttribute(uint id) => Id = id;

    /// <summary>The name; null if it has an id.</summary>
    public string? Name { get; }

    /// <summary>The id, if it has no name.</summary>
    public uint Id { get; }
}
