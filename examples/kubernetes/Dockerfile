# The base is any image whose Python has raftgroup. `make image` builds this one.
ARG BASE=orderbook:dev
FROM ${BASE}
COPY jobs.py /app/jobs.py
ENTRYPOINT ["python", "/app/jobs.py"]
