using Mono.Cecil;

namespace OrleansPbft.Weaver;

/// <summary>A call of one of our methods before a call of .NET: an allow-list term, bound to arguments.</summary>
/// <param name="Method">Our method. If it has a result, that replaces the first input.</param>
internal sealed record Hook(MethodDefinition Method, IReadOnlyList<HookInput> Inputs)
{
    /// <summary>The hooks of a term: none if the call has no fitting arguments, and several for "*".</summary>
    public static IEnumerable<Hook> Bind(AllowListTerm term, IReadOnlyList<Argument> arguments, RuntimeLibrary runtime)
    {
        IEnumerable<IReadOnlyList<string>> selections = term.Arguments is ["*"]
            ? arguments.Where(static one => one.Name != "this").Select(static one => new[] { one.Name })
            : [term.Arguments];
        return selections
            .Select(selectors =>
                runtime
                    .Overloads(term.Name)
                    .Select(method => TryBind(method, selectors, arguments, runtime))
                    .FirstOrDefault(static hook => hook is not null)
            )
            .OfType<Hook>();
    }

    /// <summary>True if the method also gets the bytes of the call's type arguments, after its inputs.</summary>
    public static bool TakesElementBytes(MethodDefinition method) =>
        method.Parameters is [.., { Name: "elementBytes" }];

    public override string ToString() =>
        $"{Method.Name}({string.Join(',', Inputs.Select(static one => one.Argument?.Name ?? "0"))})";

    private static Hook? TryBind(
        MethodDefinition method,
        IReadOnlyList<string> selectors,
        IReadOnlyList<Argument> arguments,
        RuntimeLibrary runtime
    )
    {
        if (method.Parameters.Count != selectors.Count + (TakesElementBytes(method) ? 1 : 0))
            return null;
        var inputs = new List<HookInput>();
        foreach (var (selector, parameter) in selectors.Zip(method.Parameters))
        {
            var argument = arguments.FirstOrDefault(one =>
                selector[0] == '+' ? one.Type.PlainName() == selector[1..] : one.Name == selector.TrimStart('#')
            );
            if (TryPass(argument, selector[0] == '#', parameter, runtime) is not { } input)
                return null;
            inputs.Add(input);
        }

        return new(method, inputs);
    }

    private static HookInput? TryPass(
        Argument? argument,
        bool isSize,
        ParameterDefinition parameter,
        RuntimeLibrary runtime
    )
    {
        if (parameter.ParameterType.MetadataType != MetadataType.Int64)
            return !isSize && argument?.Fits(parameter.ParameterType) == true ? new(argument) : null;
        if (isSize)
            return argument is { IsInteger: true, IsOpaque: false } ? new(argument) : null;
        if (argument?.HasSize == true)
            return new(argument, runtime.Overloads("Of").First(one => argument.Fits(one.Parameters[0].ParameterType)));

        // A missing separator has the size 0. Without its first argument, the term does not apply at all.
        return parameter.Index > 0 ? new(Argument: null) : null;
    }
}

/// <param name="Argument">The argument of the call; null for the size 0.</param>
/// <param name="Measure">The method that turns the argument into its size, if the hook takes that.</param>
internal sealed record HookInput(Argument? Argument, MethodDefinition? Measure = null);
