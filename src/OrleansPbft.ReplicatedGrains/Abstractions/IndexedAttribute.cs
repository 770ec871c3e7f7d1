namespace OrleansPbft;

/// <summary>Maintains an index of a property of a replicated grain, so that grains can be found by its value.</summary>
/// <remarks>
/// <para>The property may have any type that the key of a durable collection may have. A tuple or a record of up to
/// eight parts defines a compound index. A grain is not listed while the value, or each of its parts, is null.
/// Otherwise a part that is null sorts first.</para>
/// <para>The getter runs whenever the grain is saved, and may use only that grain's key and stored data. If the getter
/// fails, the call fails. After an upgrade that adds the index or changes the getter's code, the index is filled in the
/// background (see <c>pbft docs indexes</c>).</para>
/// <para>A client may query the index if it may read the keys and the states of all grains of the class, or if an
/// <see cref="AllowReadAttribute"/> on the property allows it. Queries identify the index by an
/// <see cref="IndexName{TGrain}"/>.</para>
/// </remarks>
/// <example>
/// <code>
/// [Indexed, AllowRead(GrainData.Keys, OwnerOnly = true)]
/// public string? Owner =&gt; _facts?.Owner;
/// </code>
/// </example>
[AttributeUsage(AttributeTargets.Property)]
public sealed class IndexedAttribute : Attribute
{
    /// <summary>
    /// Change this number to fill the index again. That is needed if the values change while the getter's code does
    /// not, for example with another version of a trusted library.
    /// </summary>
    public int Version { get; set; }
}
