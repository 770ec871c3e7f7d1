namespace OrleansPbft;

/// <summary>
/// Tells the build not to check this code, nor what it calls. You promise that it has the same result at every replica,
/// and that it ends soon. Its own methods and loops are still counted (docs/guides/determinism.md).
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
/// Lets the grains of this project use a library. The build neither checks nor counts its code. You promise that all
/// that they use of it has the same result at every replica, and ends soon (docs/guides/determinism.md).
/// </summary>
/// <param name="name">The name of the library's assembly, such as <c>FluentValidation</c>.</param>
[AttributeUsage(AttributeTargets.Assembly, AllowMultiple = true)]
public sealed class TrustedAssemblyAttribute(string name) : Attribute
{
    /// <summary>The name of the library's assembly.</summary>
    public string Name { get; } = name;
}
