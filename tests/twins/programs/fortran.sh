#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A heat equation with OpenMP.
# needs: gfortran
cat >heat.f90 <<'END'
program heat
  real(8) :: u(0:20001) = 0, v(20000)
  integer :: step, i, k, status
  open(10, file='states', form='unformatted')
  do
    read(*, *, iostat=status) step
    if (status /= 0) exit
    u(step * 400) = 100
    do k = 1, 20
      !$omp parallel do
      do i = 1, 20000
        v(i) = (u(i - 1) + 2 * u(i) + u(i + 1)) / 4
      end do
      u(1:20000) = v
    end do
    write(10) u(::100)
    print *, step, sum(u * u)
  end do
end program
END
gfortran -fopenmp -o heat heat.f90
pace | OMP_NUM_THREADS=2 OMP_WAIT_POLICY=passive ./heat
