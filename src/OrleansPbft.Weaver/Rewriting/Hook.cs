namespace OrleansPbft.Weaver;

/// <summary>
/// A call that the weaver inserts before a call of .NET, to charge for the arguments or to change one. A hook is a term
/// of AllowList.txt, such as "scan(text)", bound to the arguments of one call.
/// </summary>
/// <param name="Method">The method of OrleansPbft to call. Its result, if any, replaces the first input.</param>
internal sealed record Hook(MethodDefinition Method, IReadOnlyList<HookInput> Inputs)
{
    /// <summary>
    /// Returns the hooks for a term: none if the call has no fitting arguments, and one for each fitting argument if
    /// the term selects "*".
    /// </summary>
    public static IEnumerable<Hook> Bind(AllowListTerm term, IReadOnlyList<Argument> arguments, RuntimeLibrary runtime)
    {
        IEnumerable<IReadOnlyList<string>> selections = term.Arguments is ["*"]
            ? arguments
                .Where(static argument => argument.Name != "this")
                .Select(static argument => new[] { argument.Name })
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

    /// <summary>
    /// True if the method's last parameter takes the size of a collection element, which follows from the call's type
    /// arguments.
    /// </summary>
    public static bool TakesElementBytes(MethodDefinition method) =>
        method.Parameters is [.., { Name: "elementBytes" }];

    public override string ToString() =>
        $"{Method.Name}({string.Join(',', Inputs.Select(static input => input.Argument?.Name ?? "0"))})";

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
            var argument = arguments.FirstOrDefault(candidate =>
                selector[0] == '+'
                    ? candidate.Type.PlainName() == selector[1..]
                    : candidate.Name == selector.TrimStart('#')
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
            return new(
                argument,
                runtime.Overloads("Of").First(measure => argument.Fits(measure.Parameters[0].ParameterType))
            );

        // A later input that this overload lacks, such as a separator, has the size 0. If the first input is missing,
        // the term does not apply at all.
        return parameter.Index > 0 ? new(Argument: null) : null;
    }
}

/// <summary>One value that is passed to a hook.</summary>
/// <param name="Argument">The argument of the call; null for the size 0.</param>
/// <param name="Measure">The method that computes the argument's size; null to pass the argument itself.</param>
internal sealed record HookInput(Argument? Argument, MethodDefinition? Measure = null);
