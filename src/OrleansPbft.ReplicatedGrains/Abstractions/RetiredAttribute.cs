namespace OrleansPbft;

/// <summary>
/// Declares that a field or property was removed on purpose. The replicas delete its stored values, after each grain's
/// migrations have read them. Without this attribute, an upgrade that would lose them is refused.
/// </summary>
/// <remarks>Organisations must approve the upgrade that adds this attribute. Keep the attribute, to reserve the name or id.</remarks>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Struct, AllowMultiple = true, Inherited = false)]
public sealed class RetiredAttribute : Attribute
{
    /// <summary>Retires a field or property that was stored by name.</summary>
    /// <param name="name">The name of the removed field or property, such as <c>_cents</c>.</param>
    public RetiredAttribute(string name) => Name = name;

    /// <summary>Retires the member of this class that had an <c>[Id]</c>.</summary>
    public RetiredAttribute(uint id) => Id = id;

    /// <summary>The name of the retired member; null if the member is retired by id.</summary>
    public string? Name { get; }

    /// <summary>The <c>[Id]</c> of the retired member. Meaningful only if <see cref="Name"/> is null.</summary>
    public uint Id { get; }
}

/// <summary>Like <see cref="RetiredAttribute"/>, for a state or a durable collection of a grain.</summary>
/// <param name="name">The name under which the state or collection was stored.</param>
[AttributeUsage(AttributeTargets.Class, AllowMultiple = true)]
public sealed class RetiredStateAttribute(string name) : Attribute
{
    /// <summary>The name under which the state or collection was stored.</summary>
    public string Name { get; } = name;
}

/// <summary>
/// Retires the events or stream items of one class that the grain has published. External subscribers skip them, and a
/// replicated subscriber receives an error for each pending item. Publishing that class fails.
/// </summary>
/// <param name="name">The <see cref="GrainEvent.Name"/> of the events, or the alias or full name of their class.</param>
[AttributeUsage(AttributeTargets.Class, AllowMultiple = true)]
public sealed class RetiredEventAttribute(string name) : Attribute
{
    /// <summary>The name of the events.</summary>
    public string Name { get; } = name;
}
