namespace OrleansPbft;

/// <summary>
/// Marks a method of a grain class as a <em>migration</em>, which converts a grain that an earlier version has stored.
/// It runs once for each such grain, in the order of the numbers, before any call sees that grain.
/// </summary>
/// <remarks>
/// The method is an instance method that returns <c>void</c> or <see cref="Task"/>. It runs as a transaction, under the
/// rules of other methods, and has no caller. Each parameter reads a retired value, and needs a
/// <see cref="FromFieldAttribute"/> or a <see cref="FromStateAttribute"/>. If the method throws, it has changed nothing,
/// and calls of that grain fail with a <see cref="PbftMigrationPendingException"/> until a later attempt succeeds.
/// </remarks>
/// <param name="number">At least 1, and higher than the number of every earlier migration of the class.</param>
/// <example>
/// <code>
/// [Migration(1)]
/// private void ConvertToEuros([FromField(0)] long cents) => _euros = cents / 100m;
/// </code>
/// </example>
[AttributeUsage(AttributeTargets.Method, Inherited = false)]
public sealed class MigrationAttribute(int number) : Attribute
{
    /// <summary>The migration's position in the order of execution.</summary>
    public int Number { get; } = number;

    /// <summary>
    /// If above 0, the method's first parameter is a list or a dictionary, and receives at most this many stored
    /// elements. The method then runs once for each such <em>page</em>, and each page is a transaction. The default is
    /// 100 for a durable collection, and no pages for other values.
    /// </summary>
    public int PageSize { get; set; }
}

/// <summary>Binds a migration's parameter to a field or property named in a <see cref="RetiredAttribute"/>.</summary>
/// <remarks>
/// If a grain has not stored the member, the parameter receives the member's former default. If that default was
/// computed, or the member never existed, the parameter needs a default value.
/// </remarks>
[AttributeUsage(AttributeTargets.Parameter)]
public sealed class FromFieldAttribute : Attribute
{
    /// <summary>Reads a member that was stored by name.</summary>
    /// <param name="name">As in its <see cref="RetiredAttribute"/>.</param>
    public FromFieldAttribute(string name) => Name = name;

    /// <summary>Reads the member that had an <c>[Id]</c>.</summary>
    public FromFieldAttribute(uint id) => Id = id;

    /// <inheritdoc cref="RetiredAttribute.Name"/>
    public string? Name { get; }

    /// <inheritdoc cref="RetiredAttribute.Id"/>
    public uint Id { get; }

    /// <summary>
    /// The name of the state whose class has retired the member; null for a field of the grain. The state of a
    /// <see cref="ReplicatedGrain{TState}"/> has the name <c>state</c>.
    /// </summary>
    public string? State { get; set; }
}

/// <summary>Binds a migration's parameter to a state or collection in a <see cref="RetiredStateAttribute"/>.</summary>
/// <remarks>
/// A collection arrives in pages, as a list of its elements. A dictionary's elements are
/// <see cref="KeyValuePair{TKey, TValue}"/>. See <see cref="MigrationAttribute.PageSize"/>.
/// </remarks>
/// <param name="name">The name under which the state or collection was stored.</param>
[AttributeUsage(AttributeTargets.Parameter)]
public sealed class FromStateAttribute(string name) : Attribute
{
    /// <summary>The name under which the state or collection was stored.</summary>
    public string Name { get; } = name;
}
