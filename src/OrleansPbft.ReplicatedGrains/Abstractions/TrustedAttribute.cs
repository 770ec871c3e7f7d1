namespace OrleansPbft;

/// <summary>
/// Exempts this code, and the code that it calls, from the build's determinism check. You promise that the code has the
/// same result at every replica, and finishes quickly. Its own method calls and loop iterations still count toward the
/// limit on the work of a grain call (see <c>pbft docs determinism</c>).
/// </summary>
/// <remarks>
/// On an interface, the promise covers every class that implements it. On a parameter of a grain's constructor, it
/// covers what is injected.
/// </remarks>
[AttributeUsage(
    AttributeTargets.Method
        | AttributeTargets.Constructor
        | AttributeTargets.Property
        | AttributeTargets.Parameter
        | AttributeTargets.Class
        | AttributeTargets.Struct
        | AttributeTargets.Interface,
    Inherited = false
)]
public sealed class TrustedAttribute : Attribute;

/// <summary>
/// Lets the grains of this project use a library whose code the build neither checks for determinism nor counts toward
/// a call's work limit. You promise that every library call of the grains has the same result at every replica, and
/// finishes quickly (see <c>pbft docs determinism</c>).
/// </summary>
/// <param name="name">The name of the library's assembly, such as <c>FluentValidation</c>.</param>
[AttributeUsage(AttributeTargets.Assembly, AllowMultiple = true)]
public sealed class TrustedAssemblyAttribute(string name) : Attribute
{
    /// <summary>The name of the library's assembly.</summary>
    public string Name { get; } = name;
}
