namespace OrleansPbft.ReplicatedGrains;

/// <summary>One method of a replicated grain's interface.</summary>
internal sealed class GrainMethod
{
    private static readonly ConcurrentDictionary<MethodInfo, GrainMethod> Known = new();
    private static readonly byte[] NoResult = [.. "null"u8];

    private readonly MethodInvoker _invoker;
    private readonly ParameterInfo[] _parameters; // without the cancellation token, which is not sent
    private readonly Codec[] _arguments;
    private readonly bool[] _isNeverNull;
    private readonly bool _takesToken;
    private StrongBox<bool>? _takesObservers; // another thread could see half of a bool?
    private StrongBox<bool>? _canShare;
    private StrongBox<bool>? _takesSealed;

    private GrainMethod(MethodInfo method)
    {
        var (parameters, owner) = (method.GetParameters(), method.DeclaringType!);
        Info = method;
        var codecs = Codecs.For(owner.Assembly); // the interface's assembly is the one that callers also have
        ReturnType = GrainReturnType.Of(method.ReturnType == typeof(void) ? typeof(Task) : method.ReturnType)!;
        _invoker = MethodInvoker.Create(method);
        _takesToken = parameters is [.., var last] && last.ParameterType == typeof(CancellationToken);
        _parameters = _takesToken ? parameters[..^1] : parameters;
        _arguments = Array.ConvertAll(_parameters, parameter => codecs.Of(parameter.ParameterType));
        Result = ReturnType.Result is { } result ? codecs.Of(result) : null;
        _isNeverNull = Array.ConvertAll(_parameters, static parameter =>
            new NullabilityInfoContext().Create(parameter).WriteState == NullabilityState.NotNull
        );
        ParameterNames = Array.ConvertAll(_parameters, static parameter => parameter.Name!);
        Signature =
            $"{method.Name}({string.Join(',', _parameters.Select(static parameter => TypeNames.Describe(parameter.ParameterType)))})";
        var overloads = owner
            .GetInterfaces()
            .Append(owner)
            .SelectMany(static contract => contract.GetMethods())
            .Count(other => other.Name == method.Name);
        Name = TypeNames.AliasOf(method) ?? (overloads > 1 ? Signature : method.Name);
        IsReadOnly = method.IsDefined(typeof(ReadOnlyAttribute));
        IsOneWay = method.IsDefined(typeof(OneWayAttribute));
        Interleaves = method.IsDefined(typeof(AlwaysInterleaveAttribute));
        ResponseTimeout = method.GetCustomAttribute<ResponseTimeoutAttribute>()?.Timeout;
        Transaction = method.GetCustomAttribute<TransactionAttribute>()?.Requirement ?? TransactionOption.CreateOrJoin;
    }

    public MethodInfo Info { get; }

    /// <summary>
    /// The method's name in calls: its <c>[Alias]</c> if it has one, else its <see cref="Signature"/> if it is
    /// overloaded, else its plain name.
    /// </summary>
    public string Name { get; }

    /// <summary>The method's name with its parameter types, such as <c>Enter(PlayerInfo)</c>.</summary>
    public string Signature { get; }

    public GrainReturnType ReturnType { get; }

    public bool IsReadOnly { get; }

    /// <summary>True for <c>[OneWay]</c>: a call from another grain runs later, in a transaction of its own.</summary>
    public bool IsOneWay { get; }

    /// <summary>True for <c>[AlwaysInterleave]</c>: the method may run while another call of the same grain waits.</summary>
    public bool Interleaves { get; }

    public TransactionOption Transaction { get; }

    /// <summary>How long a call through Orleans waits; null for Orleans' default.</summary>
    public TimeSpan? ResponseTimeout { get; }

    public string[] ParameterNames { get; }

    /// <summary>True if an argument can contain a reference to a grain observer.</summary>
    public bool TakesObservers =>
        (
            _takesObservers ??= new(
                _arguments
                    .SelectMany(static codec => Codecs.Walk("", codec))
                    .Any(static part => part.Codec.Type.IsAssignableTo(typeof(IGrainObserver)))
            )
        ).Value;

    public bool TakesSealed =>
        (
            _takesSealed ??= new(
                _arguments
                    .SelectMany(static codec => Codecs.Walk("", codec))
                    .Any(static part => part.Codec is ISealedCodec)
            )
        ).Value;

    /// <summary>Its parameters, without a cancellation token.</summary>
    public IEnumerable<(ParameterInfo Parameter, Codec Codec)> Parameters => _parameters.Zip(_arguments);

    private NullCheck?[] NullChecks => field ??= [.. _parameters.Zip(_arguments, NullCheck.Of)];

    public Codec? Result { get; }

    public MethodContract Contract =>
        new(
            Name,
            [
                .. _parameters.Select(static parameter => new ParameterContract(
                    parameter.Name!,
                    TypeNames.Describe(parameter.ParameterType),
                    parameter.HasDefaultValue
                )),
            ],
            Result is null ? "" : TypeNames.Describe(Result.Type),
            IsReadOnly
        )
        {
            TakesSealed = TakesSealed,
        };

    /// <exception cref="NotSupportedException"><see cref="FindProblem"/> rejects the method.</exception>
    public static GrainMethod Of(MethodInfo method) =>
        Known.GetOrAdd(method, static method =>
            FindProblem(method) is { } problem ? throw new NotSupportedException(problem) : new(method)
        );

    /// <summary>Returns why a replicated grain cannot declare such a method; null if it can.</summary>
    public static string? FindProblem(MethodInfo method)
    {
        var name = $"{method.DeclaringType!.Name}.{method.Name}";
        if (method.IsGenericMethod)
            return $"{name} is generic, which a method of a replicated grain cannot be. Write one for each type argument.";
        if (method.DeclaringType.IsAssignableTo(typeof(IGrainObserver)))
            return method.ReturnType == typeof(void) || GrainReturnType.Of(method.ReturnType) is { Result: null }
                ? null
                : $"{name} of an observer cannot have a result, because no grain waits for a client. Let the client call the grain.";
        if (GrainReturnType.Of(method.ReturnType) is not { } returnType)
        {
            var remedy =
                method.ReturnType.Name == typeof(IAsyncEnumerable<>).Name
                    ? "Return pages, or call Publish."
                    : "Let it return a Task or ValueTask.";
            return $"{name} returns {TypeNames.Describe(method.ReturnType)}. {remedy}";
        }

        return
            method.IsDefined(typeof(OneWayAttribute))
            && (returnType.Result is not null || method.IsDefined(typeof(ReadOnlyAttribute)))
            ? $"{name} is [OneWay], so it cannot have a result or be [ReadOnly]."
            : null;
    }

    /// <summary>The codecs of its arguments and its result, each with its path for error messages.</summary>
    public IEnumerable<(string Path, Codec Codec)> ValuesIn(string grain) =>
        _parameters
            .Select(parameter => $"{grain}.{Info.Name}({parameter.Name})")
            .Zip(_arguments)
            .Concat(Result is null ? [] : [($"The result of {grain}.{Info.Name}", Result)]);

    /// <exception cref="OperationRejectedException">
    /// The grain's key, the call's idempotency key or an argument cannot be serialized.
    /// </exception>
    /// <exception cref="PbftOperationException">An argument has an object of a type in <paramref name="skipped"/>.</exception>
    public GrainCall CreateCall(
        GrainPath grain,
        ReadOnlySpan<object?> arguments,
        string? id,
        SkippedMembers? skipped = null
    )
    {
        ServiceState.RequireUnicode(grain.Key, "The key of a grain");
        ServiceState.RequireUnicode(id ?? "", "The id of a call");
        var owners = CreateOwners();
        var written = new GrainArgument[_arguments.Length];
        var check = skipped?.BeginCheck();
        for (var i = 0; i < written.Length; i++)
        {
            var json = ValueWriter.ToJson(_arguments[i], arguments[i], "An argument", owners, check);
            written[i] = new(ParameterNames[i], json);
        }

        return new(grain.Name, grain.Key, Name, written, id) { Skipped = check?.Nulls };
    }

    /// <summary>Encodes the arguments of a call that is stored to run later.</summary>
    /// <inheritdoc cref="CopyArguments" path="/exception"/>
    public Payload[] StoreArguments(object?[]? arguments, ValueReader reader)
    {
        var stored = Encode(arguments);
        if (!CheckNulls(arguments))
            CheckNulls(ReadArguments(stored, reader));
        return stored;
    }

    /// <summary>Refuses a null in any part of a new call's arguments that is declared without a question mark.</summary>
    /// <returns>False if the arguments have a query or a view, which was not checked. Arguments that were read have none.</returns>
    /// <exception cref="OperationRejectedException">There is such a null.</exception>
    public bool CheckNulls(object?[]? arguments)
    {
        var isComplete = true;
        for (var i = 0; i < _parameters.Length; i++)
        {
            if (
                arguments![i] is { } argument
                && NullChecks[i]?.FindNull(argument, ref isComplete) is { } path
                && !(_parameters[i].HasDefaultValue && IsDefaultStruct(argument, _parameters[i]))
            )
                throw new OperationRejectedException(
                    $"The method is {Contract}, and {ParameterNames[i]}{path} is null. Pass a value, or declare that part with a question mark."
                );
        }

        return isComplete;

        static bool IsDefaultStruct(object argument, ParameterInfo parameter) =>
            argument.GetType().IsValueType && RuntimeHelpers.Equals(argument, MemberDefaults.DefaultOf(parameter));
    }

    /// <summary>Deserializes the arguments of a call. Optional arguments may be omitted.</summary>
    /// <exception cref="OperationRejectedException">The arguments do not match the method's parameters.</exception>
    public object?[] ReadArguments(GrainArgument[] arguments, ValueReader reader) =>
        ReadArguments(
            arguments,
            arguments is [{ Name: not null }, ..]
                ? Array.ConvertAll(arguments, static argument => argument.Name!)
                : null,
            reader,
            static (reader, codec, argument) => reader.DecodeJson(codec, argument.Json.Span)
        );

    /// <inheritdoc cref="ReadArguments(GrainArgument[], ValueReader)"/>
    /// <param name="names">The sender's <see cref="ParameterNames"/>; null if the positions decide.</param>
    public object?[] ReadArguments(Payload[] arguments, ValueReader reader, string[]? names = null) =>
        ReadArguments(arguments, names, reader, static (reader, codec, stored) =>
            reader.Decode(codec, stored.Bytes, ValueUse.Message)
        );

    private object?[] ReadArguments<T>(
        T[] arguments,
        string[]? names,
        ValueReader reader,
        Func<ValueReader, Codec, T, object?> decode
    )
    {
        if (names is null && arguments is not [] && reader.IsLiteral)
            throw new OperationRejectedException(
                $"The method is {Contract}, and a signed call must pass its arguments by name."
            );
        if (names is null)
            RequireCount(arguments.Length);
        else
            RequireNames(names, reader.SkipsUnknownMembers);
        var values = new object?[_parameters.Length + (_takesToken ? 1 : 0)];
        for (var i = 0; i < _parameters.Length; i++)
        {
            try
            {
                var index = names is null ? i : Array.IndexOf(names, ParameterNames[i]);
                var isGiven = index >= 0 && index < arguments.Length;
                values[i] = isGiven
                    ? decode(reader, _arguments[i], arguments[index])
                    : MemberDefaults.DefaultOf(_parameters[i]);
                if (values[i] is null && _isNeverNull[i] && isGiven)
                    throw new CodecException("is null.");
                if (values[i] is not null && !isGiven && reader.IsLiteral)
                    throw new CodecException("is missing. A signed call may leave out only what is null by default.");
            }
            catch (CodecException mismatch)
            {
                throw Refuse(i, mismatch);
            }
        }

        if (_takesToken)
            values[^1] = CancellationToken.None;
        return values;
    }

    /// <summary>Makes the arguments of a call from the body of an HTTP request.</summary>
    /// <exception cref="OperationRejectedException">
    /// A required argument is missing, a name is unknown, or null stands in for an optional argument.
    /// </exception>
    public GrainArgument[] NameArguments(IReadOnlyDictionary<string, JsonElement> named)
    {
        RequireNames([.. named.Keys], skipsUnknown: false);
        foreach (var (i, name) in ParameterNames.Index())
        {
            if (
                _isNeverNull[i]
                && _parameters[i].HasDefaultValue
                && named.GetValueOrDefault(name).ValueKind == JsonValueKind.Null
            )
                throw Refuse(i, new("is null. Send a value, or leave it out for its default."));
        }

        return [.. ParameterNames.Where(named.ContainsKey).Select(name => GrainArgument.Of(name, named[name]))];
    }

    /// <summary>Copies the arguments of a call between grains.</summary>
    /// <exception cref="OperationRejectedException">
    /// An argument cannot be serialized, or has a null where its declaration allows none.
    /// </exception>
    public object?[] CopyArguments(object?[] arguments, ValueReader reader)
    {
        var values = new object?[arguments.Length];
        var owners = CreateOwners();
        for (var i = 0; i < _parameters.Length; i++)
        {
            var argument = ArgumentAt(arguments, i);
            if (owners is null)
                values[i] = reader.Copy(_arguments[i], argument, "An argument");
            else if (!ValueCopier.TryCopy(_arguments[i], argument, isSnapshot: false, out values[i], owners))
            {
                values = ReadArguments(Encode(arguments), reader); // the writer must see all arguments
                break;
            }
        }

        if (_takesToken)
            values[^1] = CancellationToken.None;
        CheckNulls(values);
        return values;
    }

    public Task Invoke(object grain, object?[] arguments) =>
        _invoker.Invoke(grain, arguments.AsSpan()) is var returned && Info.ReturnType == typeof(void)
            ? Task.CompletedTask
            : ReturnType.ToTask(returned!);

    public ReadOnlyMemory<byte> WriteResult(Task done) =>
        Result is null ? NoResult : ValueWriter.ToJson(Result, ReturnType.ResultOf(done), "The result");

    /// <summary>Gives a result that was kept for a call id the members that an upgrade has added since.</summary>
    public ReadOnlyMemory<byte> CompleteResult(ReadOnlyMemory<byte> kept, ValueReader reader)
    {
        if (Result is null)
            return kept;
        var missing = new MissingMembers();
        try
        {
            var value = (reader with { IsExact = true, Missing = missing }).DecodeJson(Result, kept.Span);
            return missing.IsEmpty ? kept : ValueWriter.ToJson(Result, value, "The result");
        }
        // A repetition must not fail. Its caller either can read the old form, or reports that it cannot.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return kept;
        }
    }

    public object? CopyResult(Task done, ValueReader reader) =>
        Result is null ? null : reader.Copy(Result, ReturnType.ResultOf(done), "The result");

    /// <exception cref="PbftResultUnreadableException">The result does not fit this program's types.</exception>
    public object? ReadResult(ReadOnlySpan<byte> json, ValueReader reader)
    {
        try
        {
            return Result is null
                ? null
                : (reader with { RequiresAllMembers = true }).ReadAll(Result, json, "The result");
        }
        catch (Exception failure) // reading may run the application's code, such as GetHashCode
        {
            throw PbftResultUnreadableException.Of($"{Info.DeclaringType!.Name}.{Info.Name}", failure);
        }
    }

    private Payload[] Encode(object?[]? arguments)
    {
        var owners = CreateOwners();
        var stored = new Payload[_arguments.Length];
        for (var i = 0; i < stored.Length; i++)
            stored[i] = ValueWriter.ToPayload(_arguments[i], ArgumentAt(arguments!, i), "An argument", owners);
        return stored;
    }

    private void RequireCount(int count)
    {
        var required = Array.FindLastIndex(_parameters, static parameter => !parameter.HasDefaultValue) + 1;
        if (count >= required && count <= _parameters.Length)
            return;
        var expected = required == _parameters.Length ? $"{required}" : $"{required} to {_parameters.Length}";
        throw new OperationRejectedException(
            $"{Contract} takes {expected} argument{(expected == "1" ? "" : "s")}, but the call has {count}."
        );
    }

    /// <param name="skipsUnknown">See <see cref="ValueReader.SkipsUnknownMembers"/>.</param>
    private void RequireNames(string[] names, bool skipsUnknown)
    {
        if (names.AsSpan().SequenceEqual(ParameterNames))
            return;
        var missing = ParameterNames.Except(names).ToArray();
        if (names.Except(ParameterNames).FirstOrDefault() is { } unknown && !(skipsUnknown && missing is []))
            throw new OperationRejectedException(
                $"The method is {Contract}, and has no parameter '{FailureText.Shorten(unknown, 100)}'."
            );
        foreach (var parameter in _parameters)
        {
            var count = names.AsSpan().Count(parameter.Name!);
            if (count > 1 || (count == 0 && !parameter.HasDefaultValue))
                throw Refuse(parameter.Position, new(count == 0 ? "is missing." : "is specified twice."));
        }
    }

    /// <summary>Returns null if the arguments cannot hold an object twice.</summary>
    private ObjectOwners? CreateOwners() => (_canShare ??= new(ObjectOwners.CanShare(_arguments))).Value ? new() : null;

    private object? ArgumentAt(object?[] arguments, int index) =>
        arguments[index] ?? (_isNeverNull[index] ? throw Refuse(index, new("is null.")) : null);

    private OperationRejectedException Refuse(int argument, CodecException mismatch) =>
        new($"The method is {Contract}, and {_parameters[argument].Name}{mismatch.Path} {mismatch.Message}");
}
