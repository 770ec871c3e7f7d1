namespace OrleansPbft;

/// <summary>
/// Says that a field or property of an earlier version was removed on purpose. Its stored values are ignored, and are deleted when
/// the object is next written. Without this attribute, an upgrade that would lose them is refused.
/// </summary>
/// <remarks>
/// Keep it for as long as a grain may not have been written since. The name or id cannot be used again.
/// </remarks>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Struct, AllowMultiple = true, Inherited = false)]
public sealed class RetiredAttribute : Attribute
{
    /// <summary>Retires what was stored under a name.</summary>
    /// <param name="name">That of a field or property, such as <c>_cents</c>.</param>
    public RetiredAttribute(string name) => Name = name;

    /// <summary>Retires the member of this class that had an <c>[Id]</c>.</summary>
    public RetiredAttribute(uint id) => Id = id;

    /// <summary>The name; null if it has an id.</summary>
    public string? Name { get; }

    /// <summary>The id, if it has no name.</summary>
    public uint Id { get; }
}

/// <summary>Like <see cref="RetiredAttribute"/>, for a state or a durable collection of a grain.</summary>
/// <param name="name">The name under which the grain has asked for it.</param>
[AttributeUsage(AttributeTargets.Class, AllowMultiple = true)]
public sealed class RetiredStateAttribute(string name) : Attribute
{
    /// <summary>The name under which the grain has asked for it.</summary>
    public string Name { get; } = name;
}

/// <summary>Lets an upgrade go ahead although subscribers can no longer read the kept events of one name.</summary>
/// <param name="name">The <see cref="GrainEvent.Name"/> of events that the grain has published.</param>
[AttributeUsage(AttributeTargets.Class, AllowMultiple = true)]
public sealed class RetiredEventAttribute(string name) : Attribute
{
    /// <summary>The name of the events.</summary>
    public string Name { get; } = name;
}
