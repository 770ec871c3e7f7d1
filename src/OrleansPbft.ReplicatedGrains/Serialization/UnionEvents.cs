namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// An event is named by its class. So a union that holds a class, a record or a struct is the same event as its value,
/// as an object is the same event through any base class. A union that holds a number or a list stays a union.
/// </summary>
internal static class UnionEvents
{
    private const int MaxTypes = 1000; // a generic union can expand without end

    extension(Codecs codecs)
    {
        /// <summary>Takes an event out of the unions around it.</summary>
        /// <exception cref="ArgumentNullException">A union is null.</exception>
        public object OpenEvent(object @event)
        {
            while (codecs.Of(@event.GetType()) is IUnionCodec union)
            {
                var (held, value) = union.Open(@event);
                if (held is not null && !codecs.IsEvent(held))
                    break;
                @event = value ?? throw new ArgumentNullException(nameof(@event));
            }

            return @event;
        }

        /// <summary>Lists a type, its cases and their derived types, each with its conversion to the declared type.</summary>
        public IEnumerable<(Type Type, Func<object, object> Close)> EventsOf(Type declared)
        {
            List<(Type Type, Func<object, object> Close)> found = [(declared, static same => same)];
            for (var i = 0; i < found.Count && i < MaxTypes; i++)
            {
                var close = found[i].Close;
                if (codecs.Of(found[i].Type) is not IUnionCodec union)
                    continue;
                foreach (var held in union.Cases)
                {
                    if (codecs.IsEvent(held) && !found.Exists(known => known.Type == held.Type))
                        found.Add((held.Type, value => close(union.Close(value))));
                }
            }

            return found
                .Concat(found.SelectMany(one => codecs.DerivedFrom(one.Type).Select(type => (Type: type, one.Close))))
                .DistinctBy(static one => one.Type);
        }

        /// <summary>Finds a case with which a union is an event itself; null if there is none, or for another type.</summary>
        public UnionCase? FindPlainCase(Type type) =>
            (codecs.Of(type) as IUnionCodec)?.Cases.FirstOrDefault(held => !codecs.IsEvent(held));

        private bool IsEvent(UnionCase held) => codecs.Of(held.Type) is IObjectCodec;
    }
}
